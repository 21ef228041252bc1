// A consumer group as a queue for each partition, for `explore.advise`. Each partition has one
// consumer, which takes the same time for each record. All times are in microseconds.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace pabal::bindings {

// Records in the order of their arrival. The spans have the same length.
struct QueueArrivals {
    std::span<const std::int64_t> times;  // Not negative.
    std::span<const std::uint32_t> hashes;
    std::span<const std::uint32_t> sizes;
};

struct QueuePace {
    std::int64_t work = 0;
    std::int64_t grown_work = 0;  // A second case, which shares the pass over the records.
    std::int64_t window = 0;      // A window begins with the first record after the previous one.
};

struct QueueOutcome {
    std::vector<std::int64_t> record_counts;  // By partition.
    std::vector<std::int64_t> size_bytes;
    std::int64_t longest_wait = 0;  // From a record's arrival to the end of its work.
    std::int64_t grown_wait = 0;
    std::int64_t peak_count = 0;    // The most records that a partition gets in a window.
    std::int64_t serial_count = 0;  // The records of each window's busiest partition, summed.
};

// Also stores the wait of each record, unless `waits` is empty. `partitions` must be positive.
QueueOutcome run_queues(QueueArrivals arrivals, std::uint32_t partitions, QueuePace pace,
                        std::span<std::int64_t> waits);

}  // namespace pabal::bindings
