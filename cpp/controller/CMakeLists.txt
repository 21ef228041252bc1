pabal_folder(controller NO_EXCEPTIONS LINKS metadata replication record wire security base
    COLD
        acls.cc alter_partition.cc brokers.cc cluster_time.cc configs.cc copies.cc directories.cc
        eligible_leaders.cc features.cc leadership.cc log_reports.cc mutation_quota.cc outcome.cc
        partition_change.cc placement.cc placer.cc quotas.cc reassignment.cc sessions.cc
        similar_topics.cc tokens.cc topics.cc users.cc audit.cc lost_majority.cc undeletion.cc
        replication_defaults.cc sick_brokers.cc)
