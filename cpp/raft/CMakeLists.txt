pabal_folder(raft NO_EXCEPTIONS LINKS record wire base
    COLD
        epoch_history.cc quorum.cc quorum_rejoining.cc quorum_replication.cc quorum_state.cc
        quorum_voters.cc voters.cc)
