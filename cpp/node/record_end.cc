#include "node/record_end.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/assert.h"

namespace pabal::node {

void RecordEnd::begin(const log::PartitionLog& log, Offset stable_end) {
    // Compaction may have removed the last record.
    const bool has_shrunk = log.size_bytes() < std::exchange(log_bytes_, log.size_bytes());
    previous_ = has_shrunk || stable_end < search_.stable_end ? Search() : search_;
    search_ = {.stable_end = stable_end};
    step_offset_count_ = 1;
    move_to(stable_end, log);
}

Status RecordEnd::step(const log::PartitionLog& log) {
    constexpr std::int64_t step_bytes = 256 << 10;
    ASSERT(!search_.is_found, "a search takes no step after its end");
    const Offset end = search_.position;
    Offset first = std::max(Offset(end.value() - step_offset_count_), log.log_start_offset());
    if (first >= end) {
        move_to(first, log);
        return Status();
    }
    const log::BatchQuery query{.first = first,
                                .last = Offset(end.value() - 1),
                                .bound = search_.stable_end,
                                .max_bytes = step_bytes,
                                .at_least_one = true,
                                .marks_aborted = true};
    PABAL_TRY_ASSIGN(const log::BatchListing listing, log.list_batches(query));
    if (listing.end < end) {  // Too many bytes, or more than one segment.
        step_offset_count_ = (step_offset_count_ + 1) / 2;
        return Status();
    }
    for (const log::ListedBatch& batch : listing.batches | std::views::reverse) {
        if (!batch.is_control && !batch.is_aborted && batch.record_count > 0) {
            search_.position = batch.last + 1;
            search_.is_found = true;
            return Status();
        }
        first = std::min(first, batch.first);
    }
    step_offset_count_ *= 2;
    move_to(first, log);
    return Status();
}

void RecordEnd::move_to(Offset position, const log::PartitionLog& log) {
    if (position >= previous_.position && position <= previous_.stable_end) {
        position = previous_.position;
        search_.is_found = previous_.is_found;
    }
    search_.position = std::max(position, log.log_start_offset());
    search_.is_found |= position <= log.log_start_offset();
}

}  // namespace pabal::node
