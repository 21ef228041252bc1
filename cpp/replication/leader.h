// The state of one partition on a broker: its leader and leader epoch, the progress of the
// followers, the high watermark, and what can be read. There is one object per partition of the
// broker, on the partition's shard. Pure: callers pass the time, read, write, wake waiting
// requests, and send changes of the in-sync replicas to the controller. Errors are plain error
// codes, because they are created for every partition of every request.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/time.h"

namespace pabal::replication {

// The field `acks` of a Produce request.
enum class RequiredAcks : std::int16_t { all = -1, none = 0, leader = 1 };

// The field `isolation_level` of Fetch and ListOffsets (KIP-98).
enum class Isolation : std::int8_t { read_uncommitted = 0, read_committed = 1 };

// The kind of reader. It decides from which replica and up to which offset it can read.
enum class Reader : std::uint8_t {
    consumer,     // Reads from the leader only.
    any_replica,  // A consumer that can read from followers too (KIP-392).
    follower,     // Reads up to the log end offset.
};

// The state of the partition in the metadata log.
struct Leadership {
    BrokerId leader = no_broker;
    LeaderEpoch epoch = no_leader_epoch;
    PartitionEpoch partition_epoch{-1};
    std::vector<BrokerId> replicas;
    std::vector<BrokerId> in_sync;
    // True after an unclean election, until the leader reports that it has recovered.
    bool recovering = false;
    std::vector<BrokerId> eligible;
    LeaderEpoch unclean_epoch = no_leader_epoch;  // Began with the last unclean election.
    bool has_one_copy = false;                    // And this broker has it.
    // This broker has the only replica, at the latest when a reassignment is complete.
    bool ends_alone = false;

    bool operator==(const Leadership&) const = default;
};

// The start and end offset of the local log.
struct LogBounds {
    Offset start;
    Offset end;
};

// The end of a leader epoch in the local log (KIP-101).
struct EpochEnd {
    LeaderEpoch epoch;
    Offset end_offset;

    bool operator==(const EpochEnd&) const = default;
};

// The position from which a reader wants to read.
struct ReadPlace {
    Offset offset;
    // The leader epoch that the reader knows (KIP-320).
    LeaderEpoch current_leader_epoch = no_leader_epoch;
    LeaderEpoch last_fetched_epoch = no_leader_epoch;  // The epoch of the last batch that it read.
};

struct Readable {
    ErrorCode error = ErrorCode::none;
    Offset bound;  // Exclusive end of what can be read.
    // Set if the logs diverge: the reader must truncate to this point first (KIP-595).
    std::optional<EpochEnd> diverging;
};

// What a follower's fetch says about the follower.
struct FollowerFetch {
    BrokerId follower;
    BrokerEpoch broker_epoch{-1};  // From Fetch v15 on (KIP-903).
    Offset offset;                 // It has everything below.
    Offset log_start{-1};
    // The broker is alive, not shutting down, and the incarnation that is registered.
    bool eligible = true;
    Instant sent_after{};  // See fetch_rounds.h.
};

struct Fetched {
    ErrorCode error = ErrorCode::none;
    bool high_watermark_moved = false;
    bool log_start_moved = false;
    bool may_join = false;  // The caller should call `expand`.
};

// A follower from the leader's point of view.
struct Follower {
    BrokerId id;
    BrokerEpoch broker_epoch{-1};
    Offset log_end{-1};  // -1 if it has not fetched in this leader epoch.
    Offset log_start{-1};
    bool eligible = false;
    bool in_sync = false;  // As committed by the controller.
    bool counts = false;   // Part of the maximal in-sync replicas, committed or pending (KIP-497).
    // The last time at which it had the leader's whole log, if ever.
    std::optional<Instant> caught_up;
    Instant last_fetch;
    Offset leader_end_then{-1};  // The leader's log end offset at its last fetch.
    Instant followed_after;      // It still followed in this leader epoch after this time.
    std::optional<Instant> awaited_since;  // For a fetch that confirms the leader.
};

// A change of the in-sync replicas, requested from the controller.
struct IsrChange {
    struct Member {
        BrokerId id;
        BrokerEpoch epoch{-1};  // -1 for the leader itself, whose epoch the caller knows.

        bool operator==(const Member&) const = default;
    };
    LeaderEpoch leader_epoch;
    PartitionEpoch partition_epoch;
    std::vector<Member> in_sync;

    bool operator==(const IsrChange&) const = default;
};

// The controller's response.
struct IsrAnswer {
    ErrorCode error = ErrorCode::none;
    Leadership state;  // Without `replicas`.
};

class PartitionLeader {
public:
    // `high_watermark` is the one of the last run, which is limited to the range of the log. A
    // follower is in sync if it has caught up within `lag_max` (replica.lag.time.max.ms).
    PartitionLeader(BrokerId self, Offset high_watermark, LogBounds log, Duration lag_max);

    // Applies a metadata update of this partition; older epochs are ignored. Records that are
    // already in the log may become committed: those below `committable` are as safe as an
    // acknowledgement promises. Returns true if the leader or its epoch changed.
    bool lead(const Leadership& leadership, LogBounds log, Offset committable, Instant now);
    // Gives up the leadership because the log was deleted or its disk failed.
    void resign();
    // Sets min.insync.replicas. The effective value is never larger than the number of replicas.
    void set_min_in_sync_replicas(std::int32_t count) { min_in_sync_replicas_ = count; }

    bool leads() const { return leadership_.leader == self_; }
    LeaderEpoch epoch() const { return leadership_.epoch; }
    BrokerId leader() const { return leadership_.leader; }
    const Leadership& leadership() const { return leadership_; }
    const std::vector<Follower>& followers() const { return followers_; }
    // Whether the high watermark waits for a follower: it is in sync, or about to be.
    bool waits_for(BrokerId replica, Instant now) const;
    // The log end offset when this broker became leader in this epoch.
    Offset epoch_start() const { return epoch_start_; }

    // Returns whether records can be appended in epoch(). Changes nothing, because the log may
    // still reject them. Errors: NOT_LEADER_OR_FOLLOWER, and NOT_ENOUGH_REPLICAS for acks=all with
    // fewer in-sync replicas than min.insync.replicas.
    ErrorCode prepare(RequiredAcks acks) const;
    // Records that the local log ends at `end` and that everything below `committable` is as safe
    // as an acknowledgement promises. Returns true if the high watermark moved.
    bool appended(Offset end, Offset committable, Instant now);
    // Returns the result of a produce request with acks=all once its records are committed: none,
    // or NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    ErrorCode enough_replicas() const;
    // Applies a new log start offset; the high watermark is never below it.
    void log_start_moved(Offset log_start);

    // Handles a fetch of a follower whose log does not diverge. Returns NOT_LEADER_OR_FOLLOWER if
    // the broker is not a replica, or is an outdated incarnation.
    Fetched fetched(const FollowerFetch& fetch, LogBounds log, Instant now);
    // Begins to wait for a fetch of each follower. One that sends none lags from now on.
    void await_fetches(Instant now);
    // Handles each read for such a fetch, also of a position that has not changed.
    void followed(const FollowerFetch& fetch);
    // Whether a replica that could be elected may have stopped following by `time`.
    bool may_have_left(BrokerId replica, Instant time) const;
    // Whether no replica may have, so that this broker cannot have had a successor at that time.
    bool led_at(Instant time) const;
    // Updates which followers are eligible to be in sync, after a change of the registered brokers.
    // Returns true if the high watermark moved, because it does not wait for followers that cannot
    // join.
    bool judge(const std::function<bool(const Follower&)>& eligible, Instant now);
    // Return a change of the in-sync replicas to request: with followers that have caught up,
    // without followers that lag, or unchanged once the recovery after an unclean election is
    // complete. They return nothing if there is no reason, or while an earlier change is pending.
    // Until the controller responds, old and new members both count (KIP-497).
    std::optional<IsrChange> expand(Instant now);
    std::optional<IsrChange> shrink(LogBounds log, Instant now);
    std::optional<IsrChange> recovered();
    bool awaits_controller() const { return pending_.has_value(); }
    bool asks_to_be_alone() const { return pending_ && pending_->in_sync.size() == 1; }
    bool awaits(const IsrChange& change) const { return pending_ == change; }
    // Handles the controller's response to `change`. Returns true if the high watermark moved.
    // After some errors the change stays pending until a metadata update resolves it.
    bool answered(const IsrChange& change, const IsrAnswer& answer, Instant now);

    // Returns the lowest log start offset of the live replicas, for DeleteRecords.
    Offset low_watermark(Offset own_log_start, const std::function<bool(BrokerId)>& lives) const;
    // Applies the leader's high watermark on a follower.
    bool committed(Offset leader_high_watermark, LogBounds log);
    // Applies a truncation of the log.
    void truncated(LogBounds log);

    // Checks a client's leader epoch against this broker's; -1 is not checked. Errors:
    // FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER (KIP-320).
    ErrorCode check_leads(LeaderEpoch current) const;

    // Returns whether a reader can read from this position, and up to which offset. `last_fetched`
    // is the end of place.last_fetched_epoch in the local log. Errors: OFFSET_OUT_OF_RANGE,
    // OFFSET_NOT_AVAILABLE (a follower that does not know yet whether the offset is committed), and
    // those of check_leads.
    Readable readable(const ReadPlace& place, Isolation isolation, LogBounds log,
                      Offset last_stable_offset, std::optional<EpochEnd> last_fetched,
                      Reader reader = Reader::consumer) const;

    // Invariant: high-watermark-monotonic.
    Offset high_watermark() const { return high_watermark_; }

private:
    ErrorCode check_epoch(LeaderEpoch current) const;
    std::int32_t effective_min_in_sync() const;
    bool is_caught_up(const Follower& follower, Offset log_end, Instant now) const;
    bool waits_for(const Follower& follower, Instant now) const;
    bool may_join(const Follower& follower, Instant now) const;
    // Raises the high watermark to the smallest end among the replicas that count.
    bool advance(Instant now);
    void mark_members();
    Follower* find(BrokerId id);
    IsrChange ask_for(const std::vector<BrokerId>& members);

    BrokerId self_;
    Duration lag_max_;
    Leadership leadership_;
    std::int32_t min_in_sync_replicas_ = 1;
    Offset high_watermark_;
    Offset log_end_;
    Offset committable_;
    Offset epoch_start_{0};
    std::vector<Follower> followers_;   // Ordered by id; empty unless this broker leads.
    std::optional<IsrChange> pending_;  // Sent to the controller, without a response yet.
};

}  // namespace pabal::replication
