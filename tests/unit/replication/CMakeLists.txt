pabal_unit_tests(replication LINKS sim_node)
target_sources(unit_replication PRIVATE ${CMAKE_SOURCE_DIR}/tests/scenario/transcript.cc)
target_compile_definitions(unit_replication PRIVATE PABAL_SCENARIOS="${CMAKE_SOURCE_DIR}/tests/scenario")
