pabal_unit_tests(raft LINKS sim_node)
target_sources(unit_raft PRIVATE quorum_world.cc ${CMAKE_SOURCE_DIR}/tests/scenario/transcript.cc)
target_compile_definitions(unit_raft PRIVATE PABAL_SCENARIOS="${CMAKE_SOURCE_DIR}/tests/scenario")
# The random histories would run for minutes without optimization.
target_compile_options(unit_raft PRIVATE -O1)
