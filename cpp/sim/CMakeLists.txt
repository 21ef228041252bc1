# pabal_sim contains the simulated ports. They do not depend on the node, so the tests of every
# folder can use them. pabal_sim_cluster adds clusters of real nodes, workloads, faults and
# checkers.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
add_library(pabal_sim STATIC ${sources})
pabal_batches(pabal_sim ${sources})
target_include_directories(pabal_sim PUBLIC ${CMAKE_SOURCE_DIR}/cpp ${CMAKE_BINARY_DIR}/generated)
target_link_libraries(pabal_sim PUBLIC pabal_flags pabal_io pabal_base)

# The misbehaving client, which the fuzz targets use without the rest.
file(GLOB misbehaving_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/misbehaving/*.cc)
add_library(pabal_sim_misbehaving STATIC ${misbehaving_sources})
pabal_batches(pabal_sim_misbehaving ${misbehaving_sources})
pabal_generated_sources(pabal_sim_misbehaving sim)
target_link_libraries(pabal_sim_misbehaving PUBLIC pabal_record pabal_wire)

# The scenarios of tests/core/sim are compiled into the program, which is also used without the
# sources.
file(GLOB scenario_files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/core/sim/*.toml)
set(scenario_literals "")
foreach(path ${scenario_files})
    file(READ ${path} content)
    get_filename_component(name ${path} NAME_WE)
    string(APPEND scenario_literals "    {\"${name}\", R\"toml(${content})toml\"},\n")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
endforeach()
configure_file(cluster/scenario_files.cc.in ${CMAKE_BINARY_DIR}/generated/sim/scenario_files.cc @ONLY)

file(GLOB_RECURSE cluster_sources CONFIGURE_DEPENDS
    ${CMAKE_CURRENT_SOURCE_DIR}/checkers/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/client/*.cc
    ${CMAKE_CURRENT_SOURCE_DIR}/cluster/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/faults/*.cc
    ${CMAKE_CURRENT_SOURCE_DIR}/workloads/*.cc)
add_library(pabal_sim_cluster STATIC ${cluster_sources}
    ${CMAKE_BINARY_DIR}/generated/sim/scenario_files.cc)
pabal_batches(pabal_sim_cluster ${cluster_sources})
target_compile_options(pabal_sim_cluster PRIVATE $<$<CONFIG:Release>:-Os>)  # It halves the size.
target_link_libraries(pabal_sim_cluster PRIVATE tomlplusplus::tomlplusplus
    PUBLIC pabal_sim pabal_sim_misbehaving pabal_application pabal_client pabal_wire pabal_record)

file(GLOB node_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/node/*.cc)
add_library(pabal_sim_node STATIC ${node_sources})
target_link_libraries(pabal_sim_node PUBLIC pabal_sim_cluster pabal_node)
