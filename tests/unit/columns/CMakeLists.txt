pabal_unit_tests(columns LINKS columns wire base)
