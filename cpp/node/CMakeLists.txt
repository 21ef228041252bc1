pabal_folder(node NO_EXCEPTIONS
    LINKS links broker runtime rpc controller log io raft metadata security base
    COLD
        broker_shard.cc health.cc log_directories.cc node.cc quorum_recovery.cc reserve.cc)
