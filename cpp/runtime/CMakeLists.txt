pabal_folder(runtime LINKS rpc log io raft metadata controller group transaction replication record wire security base
    SELDOM controller/*.cc membership/*.cc quorum/*.cc)
