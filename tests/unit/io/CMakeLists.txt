pabal_unit_tests(io LINKS sim io base)
