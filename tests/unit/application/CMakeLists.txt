pabal_unit_tests(application LINKS application sim streams client io base)
