pabal_unit_tests(streams LINKS streams columns record base)
