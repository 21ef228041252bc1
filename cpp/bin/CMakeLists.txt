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
    target_link_libraries(pabal-sim PRIVATE pabal_probed)
endif()

# pabal_probed is the simulator and the core with probes. If the libraries have none, the files with
# probes are compiled a second time. The linker prefers the objects of a program to those of a
# library with the same symbols, so the versions without probes are not linked.
if(PABAL_SIMULATOR AND PABAL_PROBES)
    add_library(pabal_probed ALIAS pabal_sim_node)
elseif(PABAL_SIMULATOR)
    file(GLOB_RECURSE all_sources ${CMAKE_SOURCE_DIR}/cpp/*.cc)
    pabal_with_probes(probed ${all_sources})
    add_library(pabal_probed OBJECT ${probed})
    pabal_batches(pabal_probed ${probed})
    target_compile_definitions(pabal_probed PUBLIC PABAL_PROBES)
    target_link_libraries(pabal_probed PUBLIC pabal_sim_node)
endif()

set_target_properties(${programs} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin INSTALL_RPATH "${PABAL_ORIGIN}/../lib")
# The programs are part of the Python package, next to the library that they load. pabal.programs
# locates them.
install(TARGETS ${programs} DESTINATION pabal/bin COMPONENT python)
