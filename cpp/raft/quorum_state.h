// The persistent state of a voter: the file quorum-state, in Kafka's JSON format. Data version 0 is
// for static voters, version 1 for voters in the log (KIP-853). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace pabal::raft {

struct QuorumState {
    LeaderEpoch epoch{0};
    BrokerId leader = no_broker;
    BrokerId voted = no_broker;    // The vote in `epoch`. Invariant: one-leader-per-epoch.
    std::vector<BrokerId> voters;  // In version 0 only.
    DirectoryId voted_directory;   // In version 1 only.
    int data_version = 0;
    // The node may have lost records or votes. Kafka's JSON has no field for this.
    bool incomplete = false;

    bool operator==(const QuorumState&) const = default;
    // Returns Kafka's JSON.
    std::string text() const;
    // INVALID_CONFIG describes what is wrong.
    static Result<QuorumState> parse(std::string_view text);
};

}  // namespace pabal::raft
