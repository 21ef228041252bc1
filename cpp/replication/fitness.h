// Whether a replica may lead and be in sync, given what its disk has done to it. The metadata says
// what a replica had; only the replica knows what it still has. Owned by the partition. Pure.
//
//   damaged      lacks a range within its log. It withdraws until that is healed, and then has
//                everything again.
//   incomplete   has lost the end of its log. The controller has to drop it from the in-sync and
//                eligible replicas, and it is whole once it is in sync again.
//   unwritable   withdraws for as long as the other replicas can do without it.
//   superseded   its broker is cut off or stalled, so another replica may lead by now, whatever the
//                metadata here says. It serves no clients.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "replication/leader.h"

namespace pabal::replication {

class Fitness {
public:
    // How long a replica counts as unwritable at least.
    static constexpr Duration write_pause = Duration::seconds(5);

    explicit Fitness(BrokerId self) : self_(self) {}

    // Takes each update of the metadata. Returns true if it shows that the end of the log is whole.
    bool follow(const Leadership& leadership, bool is_incomplete);
    // Returns whether the replica takes up a leadership that the metadata gives it. A refusal holds
    // for the whole leader epoch.
    bool accepts(const Leadership& leadership, bool is_damaged, bool is_incomplete);
    // Returns whether the controller should treat the replica as offline.
    bool withdraws(const Leadership& leadership, bool is_damaged,
                   std::int32_t min_in_sync_replicas) const;

    // `successors` are the brokers that may have taken over from this one.
    static bool is_superseded(const std::vector<BrokerId>& in_sync,
                              const std::vector<BrokerId>& eligible,
                              const std::vector<BrokerId>& successors);
    // To be called regularly. Returns how long the records of an earlier call were seen to wait
    // for their sync; those below `wanted_end` are to be synced.
    Duration sync_wait(Offset durable_end, Offset wanted_end, Instant now);

    void write_failed(Instant now) { write_failed_at_ = now; }
    void has_room(Instant now);
    bool is_unwritable() const { return write_failed_at_.has_value(); }

    // The leader of `epoch` lacks committed records of this replica. That holds until the next
    // leader is elected.
    void contradict(LeaderEpoch epoch) { contradicted_ = epoch; }
    bool contradicts_leader() const { return contradicted_.has_value(); }

private:
    struct AwaitedSync {
        Offset end;
        Instant since;
        Duration wait;
    };

    BrokerId self_;
    bool was_dropped_ = false;  // The metadata has stopped counting on the incomplete replica.
    std::optional<LeaderEpoch> refused_;  // Because of damage.
    std::optional<LeaderEpoch> contradicted_;
    std::optional<Instant> write_failed_at_;
    std::optional<AwaitedSync> awaited_sync_;
};

}  // namespace pabal::replication
