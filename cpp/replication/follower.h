// How a follower copies its leader's log: where each fetch begins, and what to do with each
// response. There is one object per partition that a fetcher follows. Pure: the caller sends,
// appends and truncates. Every response is checked against the position of its request, so that a
// delayed one, or one from another leader epoch, changes nothing (KIP-320).
#pragma once

#include <optional>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/time.h"
#include "replication/leader.h"
#include "replication/tombstones.h"

namespace pabal::replication {

// The follower's position in a fetch request.
struct FollowerPlace {
    Offset offset;
    LeaderEpoch leader_epoch;
    LeaderEpoch last_fetched_epoch = no_leader_epoch;  // Epoch of the last batch below `offset`.
    Offset log_start;

    bool operator==(const FollowerPlace&) const = default;
};

// What the leader's response says about its log.
struct LeaderAnswer {
    ErrorCode error = ErrorCode::none;
    Offset high_watermark{-1};
    Offset log_start{-1};
    std::optional<EpochEnd> diverging;
    WallTime asked_at;  // The response may be that old, if it was held up on its way.
    TombstoneBounds tombstones{};
};

// The state of the follower's own log.
struct FollowerLog {
    LogBounds bounds;
    LeaderEpoch leader_epoch;                // The leader epoch that it follows.
    std::optional<EpochEnd> diverging_here;  // Its own end of the epoch in LeaderAnswer::diverging.
    Offset high_watermark{0};
};

struct FollowerStep {
    enum class Do : std::uint8_t {
        nothing,     // The response is outdated.
        take,        // Append the records, then apply the high watermark and the log start offset.
        truncate,    // Truncate the log to `offset` and fetch again.
        restart,     // Delete the log and start a new one at `offset`.
        ask_bounds,  // The position is outside of the leader's log: ask for its start and end.
        // The leader does not know yet that it leads in this epoch: fetch again soon.
        await_leader,
        // This follower's metadata is outdated: wait for the update, which names the leader.
        await_metadata,
        back_off,  // The leader cannot serve the fetch now.
    };
    Do what = Do::nothing;
    Offset offset{0};
    // The leader lacks records that this replica knows to be committed.
    bool removes_committed = false;

    bool operator==(const FollowerStep&) const = default;
};

class PartitionFollower {
public:
    // Returns the position of the next fetch. `latest` is the epoch of the last batch in the log,
    // if known.
    FollowerPlace ask(LogBounds log, LeaderEpoch leader_epoch, std::optional<LeaderEpoch> latest);
    const std::optional<FollowerPlace>& asked() const { return asked_; }
    void forget() { asked_.reset(); }

    FollowerStep answered(const LeaderAnswer& answer, const FollowerLog& log) const;
    // Handles the response to ask_bounds: the start and end of the leader's log.
    FollowerStep bounds_told(LogBounds leader, const FollowerLog& log) const;

private:
    bool is_current(const FollowerLog& log) const;

    std::optional<FollowerPlace> asked_;
};

}  // namespace pabal::replication
