find_package(CLI11 REQUIRED)
add_executable(pabal-server pabal_server.cc outside_settings.cc properties_file.cc)
target_compile_definitions(pabal-server PRIVATE PABAL_VERSION="${PROJECT_VERSION}")
target_compile_options(pabal-server PRIVATE $<$<CONFIG:Release>:-O1>)  # It only parses options.
target_link_libraries(pabal-server PRIVATE pabal CLI11::CLI11)
set(programs pabal-server)

if(PABAL_SIMULATOR)
    list(APPEND programs pabal-sim)
    add_executable(pabal-sim pabal_sim.cc json_text.cc)
    target_compile_definitions(pabal-sim PRIVATE PABAL_VERSION="${PROJECT_VERSION}")
    target_link_libraries(pabal-sim PRIVATE pabal_sim_node)
endif()
# If the libraries are built without probes, the files with probes are compiled a second time for
# pabal-sim. The linker prefers the objects of a program to those of a library with the same
# symbols, so the versions without probes are not linked.
if(PABAL_SIMULATOR AND NOT PABAL_PROBES)
    target_compile_definitions(pabal-sim PRIVATE PABAL_PROBES)
    file(GLOB_RECURSE all_sources ${CMAKE_SOURCE_DIR}/cpp/*.cc)
    pabal_with_probes(probed ${all_sources})
    target_sources(pabal-sim PRIVATE ${probed})
    pabal_batches(pabal-sim ${probed})
endif()

set_target_properties(${programs} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin INSTALL_RPATH "${PABAL_ORIGIN}/../lib")
# The programs are part of the Python package, next to the library that they load. pabal.programs
# locates them.
install(TARGETS ${programs} DESTINATION pabal/bin COMPONENT python)
