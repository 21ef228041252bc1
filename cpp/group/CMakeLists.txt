pabal_folder(group
    LINKS metadata record wire base USES xxhash::xxhash
    COLD
        shard_shares.cc shard_streams.cc share/assignor.cc share/group.cc share/group_records.cc
        share/group_state.cc streams/assignor.cc streams/group.cc streams/group_describe.cc
        streams/group_records.cc streams/topology.cc)
