pabal_unit_tests(sim LINKS sim_node)
target_compile_definitions(unit_sim PRIVATE PABAL_SCENARIOS="${CMAKE_SOURCE_DIR}/tests/sim")
