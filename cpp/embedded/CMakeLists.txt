pabal_folder(embedded LINKS node application streams columns client record metadata os kv io security base)

# The core, to which the extension and the server link. An installation contains it once, as
# libpabal.so, which exports the symbols marked with PABAL_EXPORTED. The folder base has no state,
# so the extension and the server link their own copy of it. In other builds, each program contains
# the whole core.
if(PABAL_SHARED)
    add_library(pabal SHARED $<TARGET_OBJECTS:pabal_embedded> $<TARGET_OBJECTS:pabal_client>
        $<TARGET_OBJECTS:pabal_client_seldom> $<TARGET_OBJECTS:pabal_columns>
        $<TARGET_OBJECTS:pabal_streams>)
    # The extension uses most of these two folders.
    set_target_properties(pabal_columns pabal_streams PROPERTIES CXX_VISIBILITY_PRESET default)
    set_target_properties(pabal PROPERTIES LINKER_LANGUAGE CXX)
    target_link_libraries(pabal PRIVATE pabal_embedded INTERFACE pabal_base)
    if(NOT APPLE)
        target_link_options(pabal PRIVATE -Wl,-Bsymbolic-functions -Wl,--no-undefined)
    endif()
    install(TARGETS pabal DESTINATION pabal/lib COMPONENT python)
else()
    add_library(pabal INTERFACE)
    target_link_libraries(pabal INTERFACE pabal_embedded)
endif()
