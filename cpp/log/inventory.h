// Compares the files that recovery has found with the log's list of segments. It reads no batch of
// a listed segment: one that is missing or has another size is only marked, for the check that ends
// the recovery. Used as a local variable by recovery.
#pragma once

#include <optional>

#include "log/partition_log_state.h"
#include "log/segment_list.h"

namespace pabal::log {

struct Inventory {
    std::optional<SegmentList> list;  // Nothing if there is none that can be relied on.
    bool matches = false;             // The list needs no change.
    bool has_unlisted = false;        // Segments follow the last listed one.
    bool has_lost_end = false;        // The last listed segment is missing or has shrunk.
};

// `log.segments` has the segments that exist, and gets an empty one for each that is missing.
IoResult<Inventory> take_inventory(PartitionLog::State& log, const LogCheckpoint& checkpoint,
                                   bool has_list);

// Whether a segment from index `first` on has traces of compaction. Neither the settings nor a
// checkpoint need to show that a topic was once compacted.
IoResult<bool> shows_compaction(const PartitionLog::State& log, std::size_t first);
// For a log without a list: marks the segments below `end` that do not reach their successor,
// unless the log shows traces of compaction.
IoStatus check_joins(PartitionLog::State& log, Offset end);
// For a log without a usable list: marks the segments whose gaps need not stem from compaction,
// because the disk has lost more than the list.
void distrust_gaps(PartitionLog::State& log, const LogCheckpoint& checkpoint, bool has_list);

}  // namespace pabal::log
