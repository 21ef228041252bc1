pabal_unit_tests(node LINKS embedded sim os node rpc io metadata record wire base)
