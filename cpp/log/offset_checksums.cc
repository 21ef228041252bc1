#include "log/offset_checksums.h"

#include <algorithm>

namespace pabal::log {
namespace {

// A read checks all offsets of the runs that it touches, and one wrong offset damages its run.
constexpr std::int64_t batch_run_bytes = 256 << 10;
// Odd, so that no change of a single offset cancels out.
constexpr std::uint32_t offset_multiplier = 0x9e3779b1;

}  // namespace

// The offsets of a segment differ only in their lower half.
void BatchRun::add(Offset base_offset, std::int64_t bytes) {
    checksum = (checksum + static_cast<std::uint32_t>(base_offset.value())) * offset_multiplier;
    end_position += bytes;
}

void OffsetChecksums::add(Offset base_offset, std::int64_t position, std::int64_t bytes,
                          bool follows_gap) {
    if (!runs_.empty() && position < runs_.back().end_position) return;
    if (follows_gap) add_gap();
    if (latest_.end_position != position || position - latest_.position >= batch_run_bytes)
        latest_ = {position, position};
    latest_.add(base_offset, bytes);
    if (follows_gap) add_gap();  // The batches on both sides could move into the gap.
}

void OffsetChecksums::add_gap() {
    if (latest_.position == latest_.end_position) return;
    if (!runs_.empty() && runs_.back().position == latest_.position) runs_.pop_back();
    runs_.push_back(latest_);
}

void OffsetChecksums::truncate(std::int64_t position) {
    while (!runs_.empty() && runs_.back().end_position > position) runs_.pop_back();
    latest_ = {};
}

const BatchRun* OffsetChecksums::find(std::int64_t position) const {
    const auto run = std::ranges::upper_bound(runs_, position, {}, &BatchRun::end_position);
    return run != runs_.end() && run->position <= position ? &*run : nullptr;
}

}  // namespace pabal::log
