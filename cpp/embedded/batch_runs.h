// What backups do with every batch, for runs of consecutive batches as a fetch returns them. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>

#include "base/bytes.h"
#include "base/exported.h"
#include "base/result.h"

namespace pabal::embedded {

struct BatchRun {
    std::size_t size_bytes = 0;
    std::size_t last_position = 0;  // Of the last batch.
    std::int64_t end_offset = -1;
    std::int32_t last_epoch = -1;
    std::int64_t record_count = 0;  // Includes control records.
    std::int64_t max_timestamp = -1;
    bool has_gaps = false;  // Compaction has removed records.
    // The transactional producers, each with the epoch of its open transaction, or else with -1.
    std::map<std::int64_t, std::int16_t> transactions;
};

// Checks and describes the whole batches that were fetched at `from` and end at `bound` or before.
// Error: CORRUPT_MESSAGE.
PABAL_EXPORTED Result<BatchRun> scan_batches(ByteView bytes, std::int64_t from, std::int64_t bound);

// Takes checked batches away from their producers, whose next batches then neither continue nor
// repeat them. Transactions need producer ids, and get ones that no controller allocates.
// Also drops the delete horizons, so that tombstones begin to age anew.
PABAL_EXPORTED void disown_batches(std::span<std::uint8_t> bytes);

}  // namespace pabal::embedded
