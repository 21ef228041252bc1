pabal_folder(node LINKS broker runtime rpc controller log io raft metadata security base)
