pabal_folder(links NO_EXCEPTIONS
    LINKS runtime client rpc log io metadata controller replication share wire security base
    COLD
        cluster_reader.cc group_copy.cc group_reader.cc group_settings.cc inventory.cc links.cc
        queue_copy.cc share_calls.cc status.cc topic_plan.cc watch.cc)
