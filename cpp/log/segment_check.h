// One reading of a whole segment, which finds its damage and tests its indexes. Other readers only
// suspect a segment; this check gives the verdict. PartitionLog creates it and takes its result on
// the shard. The steps in between run on the disk pool, while the log stays in use.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "log/intact_batches.h"
#include "log/leader_epoch_history.h"
#include "log/segment.h"

namespace pabal::log {

struct CheckPlan {
    io::Disk* disk = nullptr;
    std::string directory;
    std::shared_ptr<io::File> file;  // Null if it is empty or cannot be opened.
    Extent extent;                   // The whole segment.
    bool is_cut = false;
    OffsetChecksums checksums;
    LeaderEpochHistory epochs;
    std::int32_t index_interval_bytes = 0;
    SegmentFiles files;          // How much of the index files is tested.
    bool skips_indexes = false;  // They are only in memory.
    // The log's count of changes to stored batches. If it has changed, the check is void.
    std::uint32_t rewrites = 0;
};

class SegmentCheck {
public:
    explicit SegmentCheck(CheckPlan plan);
    SegmentCheck(const SegmentCheck&) = delete;
    SegmentCheck& operator=(const SegmentCheck&) = delete;

    // Reads about `bytes`, and returns how many it has read. Bytes that the disk cannot read count
    // as damage, so an error is one that may pass. Blocks.
    IoResult<std::int64_t> step(std::int64_t bytes);
    bool is_finished() const { return finished_; }

    const CheckPlan& plan() const { return plan_; }
    const std::vector<Damage>& damage() const { return damage_; }
    // The indexes and checksums of the intact batches.
    const SegmentIndexes& indexes() const { return derived_; }
    const OffsetChecksums& checksums() const { return checksums_; }
    bool stored_indexes_are_right() const { return indexes_right_; }

private:
    IoStatus read_stored_indexes();
    IoStatus read_up_to(std::int64_t position);
    void index(const BatchScanner& scanner, Offset expected);
    void test_stored_entries(const BatchScanner& scanner);
    void finish(const Extent& rest, const std::string& failure);

    CheckPlan plan_;
    std::optional<IntactBatches> batches_;
    std::vector<Damage> damage_;
    SegmentIndexes derived_;
    OffsetChecksums checksums_;
    SegmentIndexes stored_;  // The entries that are not tested yet; the next one is last.
    bool indexes_right_ = true;
    bool finished_ = false;
};

}  // namespace pabal::log
