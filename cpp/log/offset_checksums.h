// Checksums of the base offsets near the gaps of one segment. A batch's own checksum does not cover
// its base offset, and within a gap that compaction has left, a wrong one still fits between its
// neighbours. A segment without gaps has no checksums. The list of segments stores them. A value.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/ids.h"

namespace pabal::log {

// Consecutive batches of a segment, with the checksum of their base offsets.
struct BatchRun {
    std::int64_t position = 0;
    std::int64_t end_position = 0;
    std::uint32_t checksum = 0;

    void add(Offset base_offset, std::int64_t bytes);
    bool operator==(const BatchRun&) const = default;
};

class OffsetChecksums {
public:
    OffsetChecksums() = default;
    explicit OffsetChecksums(std::vector<BatchRun> runs) : runs_(std::move(runs)) {}

    // Takes the next batch of the segment, unless a run has it already.
    void add(Offset base_offset, std::int64_t position, std::int64_t bytes, bool follows_gap);
    // Notes that a gap follows the last batch.
    void add_gap();
    // Drops the runs that reach beyond `position`.
    void truncate(std::int64_t position);

    // Returns the run that has the byte at `position`, or null.
    const BatchRun* find(std::int64_t position) const;
    const std::vector<BatchRun>& runs() const { return runs_; }

private:
    std::vector<BatchRun> runs_;  // In ascending order.
    BatchRun latest_;             // The batches that the next gap makes a run of.
};

}  // namespace pabal::log
