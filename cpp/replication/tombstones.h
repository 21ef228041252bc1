// What a replica of a compacted partition knows about the removal of tombstones and transaction
// markers. A replica that has a record but misses its tombstone or marker would revive a deleted
// key or an aborted record. Two rules prevent that: they stay until all replicas have them, and a
// replica that may have missed one all the same copies the log anew. Owned by the partition. Pure.
#pragma once

#include <optional>

#include "base/ids.h"
#include "replication/leader.h"

namespace pabal::replication {

// What a leader tells its followers. Kafka and older versions of pabal tell nothing, which is -1.
struct TombstoneBounds {
    Offset replicated_end{-1};  // Every replica has the log below this offset.
    Offset intact_from{-1};     // From here on, the leader's log has lost none by expiry.
};

class Tombstones {
public:
    // Nothing is known about what the log has lost before it was opened at `log_end`.
    explicit Tombstones(Offset log_end = Offset(0)) : intact_from_(log_end) {}

    // Returns the offset below which every replica, in sync or not, has the committed log.
    Offset replicated_end(const PartitionLeader& partition) const;
    Offset intact_from() const { return intact_from_; }
    // Compaction is about to remove tombstones or markers below `end`.
    void removed_below(Offset end);

    // On a follower, with each response of the leader in `epoch`, before its batches are appended.
    void told(const TombstoneBounds& leader, LeaderEpoch epoch, LogBounds log);
    // These batches lack the record at `gap`, which compaction has removed. Returns false if the
    // log has to be emptied first.
    bool may_cross(Offset gap, Offset leader_high_watermark);

private:
    Offset intact_from_;
    TombstoneBounds told_;
    LeaderEpoch told_in_ = no_leader_epoch;
    std::optional<LeaderEpoch> empty_in_;  // The last leader epoch in which the log was empty.
};

}  // namespace pabal::replication
