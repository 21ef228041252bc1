add_executable(pabal-server pabal_server.cc outside_settings.cc)
target_compile_definitions(pabal-server PRIVATE PABAL_VERSION="${PABAL_VERSION}")
if(PABAL_SHARED)
    # It only parses options.
    target_compile_options(pabal-server PRIVATE "$<$<CONFIG:Release>:${PABAL_COLD_FLAGS}>")
endif()
target_link_libraries(pabal-server PRIVATE pabal pabal_commit CLI11::CLI11)
set(programs pabal-server)

if(PABAL_SIMULATOR)
    list(APPEND programs pabal-sim)
    add_executable(pabal-sim pabal_sim.cc)
    target_compile_definitions(pabal-sim PRIVATE PABAL_VERSION="${PABAL_VERSION}")
    target_link_libraries(pabal-sim PRIVATE pabal_sim_node pabal_commit
        nlohmann_json::nlohmann_json)
    if(PABAL_SHARED AND NOT APPLE)
        # For the wheel: no relocations, similar functions side by side, and equal ones only once.
        target_link_options(pabal-sim PRIVATE -no-pie LINKER:--sort-section=name)
        include(CheckLinkerFlag)
        check_linker_flag(CXX "-fuse-ld=gold;LINKER:--icf=safe" PABAL_HAS_GOLD)
        if(PABAL_HAS_GOLD)
            target_link_options(pabal-sim PRIVATE -fuse-ld=gold LINKER:--icf=safe)
        endif()
    endif()
endif()

set_target_properties(${programs} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin INSTALL_RPATH "${PABAL_ORIGIN}/../lib")
# The programs are part of the Python package, next to the library that they load.
# pabal._host.programs locates them.
install(TARGETS ${programs} DESTINATION pabal/bin COMPONENT python)
