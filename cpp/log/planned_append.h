// A batch that a log has accepted and given its offsets, and whose bytes are still to be written.
#pragma once

#include <cstdint>
#include <memory>

#include "log/partition_log.h"
#include "log/producer_state.h"
#include "record/record_batch.h"

namespace pabal::log {

struct PlannedAppend {
    AppendedBatch appended;
    LeaderEpoch epoch;
    ProducerBatch producer;
    std::shared_ptr<io::File> file;
    std::uint64_t position = 0;
    ByteView bytes;                // Of the caller's batch. Empty for a duplicate.
    record::BatchPrefix prefix{};  // Replaces the first of these bytes.

    // Writes up to `count` bytes of the batch, beginning at `first`, which is 0 or beyond the
    // prefix. May be called on any thread.
    IoStatus write(std::size_t first = 0, std::size_t count = SIZE_MAX) const;
};

}  // namespace pabal::log
