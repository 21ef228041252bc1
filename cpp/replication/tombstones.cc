#include "replication/tombstones.h"

#include <algorithm>

#include "base/probe.h"

namespace pabal::replication {

// Invariant: compacted-replicas-agree.
Offset Tombstones::replicated_end(const PartitionLeader& partition) const {
    Offset end = partition.high_watermark();
    if (SABOTAGED("tombstones-expire-by-time-alone")) return end;
    if (!partition.leads())
        end = told_in_ == partition.epoch() ? std::min(end, told_.replicated_end) : Offset(0);
    for (const Follower& follower : partition.followers()) end = std::min(end, follower.log_end);
    return std::max(end, Offset(0));
}

void Tombstones::removed_below(Offset end) {
    intact_from_ = std::max(intact_from_, end);
}

void Tombstones::told(const TombstoneBounds& leader, LeaderEpoch epoch, LogBounds log) {
    told_ = leader;
    told_in_ = epoch;
    if (log.start == log.end) empty_in_ = epoch;
}

bool Tombstones::may_cross(Offset gap, Offset leader_high_watermark) {
    // Only committed records are compacted, so an in-sync replica never starts again.
    const Offset intact = told_.intact_from < Offset(0)
                              ? leader_high_watermark
                              : std::min(told_.intact_from, leader_high_watermark);
    removed_below(std::max(intact, told_.intact_from));
    // A leader removes a record before its tombstone, so a copy of one leader's log is consistent.
    return gap >= intact || empty_in_ == told_in_ || SABOTAGED("tombstones-expire-by-time-alone");
}

}  // namespace pabal::replication
