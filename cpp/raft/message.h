// The messages of the metadata quorum, independent of their wire format: Vote (KIP-595, KIP-996),
// BeginQuorumEpoch, EndQuorumEpoch and Fetch (KIP-595, KIP-630). Values.
#pragma once

#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/error_code.h"
#include "base/ids.h"
#include "base/time.h"

namespace pabal::raft {

// An offset with its leader epoch: the end of a log with the epoch of its last record, the end of
// an epoch, or the end of a snapshot.
struct OffsetAndEpoch {
    Offset offset{0};
    LeaderEpoch epoch{0};

    bool operator==(const OffsetAndEpoch&) const = default;
};

struct VoteAsk {
    BrokerId candidate = no_broker;
    DirectoryId directory;  // Of the candidate; all zero if the voters are static.
    LeaderEpoch epoch{0};
    OffsetAndEpoch log_end;
    bool pre_vote = false;  // A pre-vote asks whether the vote would be granted, without using it.
};

// A response. For BeginQuorumEpoch and EndQuorumEpoch, `granted` is always false.
struct Reply {
    ErrorCode error = ErrorCode::none;
    BrokerId leader = no_broker;  // The leader of `epoch`, if the responding node knows it.
    LeaderEpoch epoch{0};
    bool granted = false;
};

struct FetchAsk {
    BrokerId replica = no_broker;  // Negative if the reader is not a member of the quorum.
    DirectoryId directory;
    LeaderEpoch epoch{-1};  // The replica's current epoch.
    OffsetAndEpoch from;    // The end of the replica's log.
    // The replica's high watermark, or -1 (KIP-1166). The leader delays its response until it has
    // new records or a higher high watermark.
    Offset high_watermark{-1};
};

struct FetchReply {
    ErrorCode error = ErrorCode::none;
    BrokerId leader = no_broker;
    LeaderEpoch epoch{0};
    Offset high_watermark{-1};  // -1 if the leader does not know it yet.
    Offset log_start{0};
    // The end of the leader's epoch at or below the replica's, if the logs diverge.
    std::optional<OffsetAndEpoch> diverging;
    // The snapshot to fetch, if the log begins after `from`.
    std::optional<OffsetAndEpoch> snapshot;
    // Otherwise: whole batches from `from` on; may be empty.
    Bytes records;
};

// A request to be sent. The caller reports its response, or that there was none.
struct Message {
    enum class Kind { vote, begin_epoch, end_epoch };
    Kind kind = Kind::vote;
    BrokerId to = no_broker;
    DirectoryId to_directory;  // All zero if the directory does not matter.
    LeaderEpoch epoch{0};
    VoteAsk vote;                     // For kind vote.
    std::vector<BrokerId> preferred;  // For kind end_epoch: the preferred successors, best first.
    // Set for a pre-vote with which an incomplete voter only asks for the epoch.
    std::optional<Instant> inquired_at;
};

}  // namespace pabal::raft
