pabal_unit_tests(share LINKS share metadata record wire base)
