pabal_folder(node NO_EXCEPTIONS
    LINKS links broker runtime rpc kerberos controller log io raft metadata record wire security base
    COLD
        advertised_host.cc broker_shard.cc foreign_data.cc founding.cc health.cc
        ineffective_settings.cc kerberos_logins.cc lag_metrics.cc listeners.cc log_directories.cc
        node.cc node_metrics.cc partition_access.cc private_listener.cc quorum_recovery.cc
        record_end.cc reserve.cc start_checks.cc stored_metadata.cc)
