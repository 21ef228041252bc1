pabal_folder(embedded
    LINKS node application streams columns client record metadata os kv log io security base)

# The core, to which the extension and the server link. An installation contains it once, as
# libpabal.so, which exports the symbols marked with PABAL_EXPORTED. The folder base has no state,
# so the extension and the server link their own copy of it. In other builds, each program contains
# the whole core.
if(PABAL_SHARED)
    # Of an inline function, the linker keeps the first copy. So the objects that can clean up after
    # an exception come first, and the lightly optimized ones last.
    get_property(objects GLOBAL PROPERTY PABAL_OBJECTS)
    get_property(without_exceptions GLOBAL PROPERTY PABAL_OBJECTS_WITHOUT_EXCEPTIONS)
    get_property(cold_objects GLOBAL PROPERTY PABAL_COLD_OBJECTS)
    add_library(pabal SHARED ${objects} ${without_exceptions} ${cold_objects})
    # The extension uses most of these two folders.
    set_target_properties(pabal_columns pabal_streams PROPERTIES CXX_VISIBILITY_PRESET default)
    set_target_properties(pabal PROPERTIES LINKER_LANGUAGE CXX)
    target_link_libraries(pabal PRIVATE pabal_embedded INTERFACE pabal_base)
    if(NOT APPLE)
        target_link_options(pabal PRIVATE -Wl,-Bsymbolic-functions -Wl,--no-undefined)
    endif()
    pabal_link_map(pabal)
    install(TARGETS pabal DESTINATION pabal/lib COMPONENT python)
else()
    add_library(pabal INTERFACE)
    target_link_libraries(pabal INTERFACE pabal_embedded)
endif()
