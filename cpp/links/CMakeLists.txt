pabal_folder(links NO_EXCEPTIONS NO_UNWINDING
    LINKS runtime client rpc log io metadata controller replication wire security base
    COLD
        cluster_reader.cc group_copy.cc links.cc status.cc topic_plan.cc watch.cc)
