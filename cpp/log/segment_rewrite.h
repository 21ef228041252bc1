// A new `.log` for a closed segment, put together from intact batches of this log and of other
// replicas. PartitionLog creates it and puts it in place on the shard. The calls in between block,
// and belong on the disk pool. A start removes an unfinished file.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "log/segment_check.h"

namespace pabal::log {

class SegmentRewrite {
public:
    // `plan` is that of a check of the old segment, and `aborted` is its transaction index.
    SegmentRewrite(CheckPlan plan, Offset log_start, std::vector<AbortedTransactionEntry> aborted);

    // The offsets that the new file still lacks.
    Offset next() const { return next_; }
    Offset end() const { return plan_.extent.end; }
    // Returns whether `batches` continue the file and stay within the segment. Does not block.
    bool accepts(ByteView batches) const;
    IoStatus append(ByteView batches);
    // Passes over offsets that compaction has removed. Does not block.
    void skip_to(Offset offset) { next_ = offset; }
    // Writes batches without records up to `offset`. Abort markers are restored, because a consumer
    // would otherwise drop the producer's later transactions too.
    IoStatus give_up_to(Offset offset);
    // Syncs the file and checks it.
    IoStatus finish();
    IoStatus discard();
    bool has_given_up() const { return has_given_up_; }

    const std::string& path() const { return path_; }
    // Valid after `finish`.
    const SegmentCheck& check() const { return *check_; }

private:
    IoStatus append_empty_to(Offset offset);

    CheckPlan plan_;  // With the new file and its size.
    std::string path_;
    std::vector<AbortedTransactionEntry> aborted_;
    Offset next_;
    bool has_given_up_ = false;
    std::optional<SegmentCheck> check_;
};

}  // namespace pabal::log
