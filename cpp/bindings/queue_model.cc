#include "bindings/queue_model.h"

#include <algorithm>

namespace pabal::bindings {
namespace {

struct ModelledQueue {
    std::int64_t free_at = 0;
    std::int64_t grown_free_at = 0;
    std::int64_t record_count = 0;
    std::int64_t size_bytes = 0;
    // The index of the window's first record, plus the queue's records in that window. No mark of
    // an earlier window is above that index, so a new window need not reset the queues.
    std::int64_t mark = 0;
};

// Lemire's remainder by multiplication: a division would take longer than the rest of a step.
std::uint64_t remainder_by_inverse(std::uint32_t hash, std::uint64_t inverse,
                                   std::uint32_t divisor) {
    return static_cast<std::uint64_t>((static_cast<__uint128_t>(inverse * hash) * divisor) >> 64);
}

}  // namespace

QueueOutcome run_queues(QueueArrivals arrivals, std::uint32_t partitions, QueuePace pace,
                        std::span<std::int64_t> waits) {
    const auto [times, hashes, sizes] = arrivals;
    const std::uint64_t inverse = (UINT64_MAX / partitions) + 1;
    std::vector<ModelledQueue> queues(partitions);
    QueueOutcome outcome;
    std::int64_t longest_wait = 0;
    std::int64_t grown_wait = 0;
    for (std::size_t at = 0; at < times.size();) {
        const std::int64_t window_end = times[at] + pace.window;
        const auto first = static_cast<std::int64_t>(at);
        std::int64_t highest_mark = first;
        for (; at < times.size() && times[at] < window_end; ++at) {
            const std::int64_t now = times[at];
            ModelledQueue& queue = queues[remainder_by_inverse(hashes[at], inverse, partitions)];
            queue.free_at = std::max(queue.free_at, now) + pace.work;
            queue.grown_free_at = std::max(queue.grown_free_at, now) + pace.grown_work;
            queue.record_count += 1;
            queue.size_bytes += sizes[at];
            queue.mark = std::max(queue.mark, first) + 1;
            longest_wait = std::max(longest_wait, queue.free_at - now);
            grown_wait = std::max(grown_wait, queue.grown_free_at - now);
            highest_mark = std::max(highest_mark, queue.mark);
            if (!waits.empty()) waits[at] = queue.free_at - now;
        }
        outcome.peak_count = std::max(outcome.peak_count, highest_mark - first);
        outcome.serial_count += highest_mark - first;
    }
    outcome.longest_wait = longest_wait;
    outcome.grown_wait = grown_wait;
    for (const ModelledQueue& queue : queues) {
        outcome.record_counts.push_back(queue.record_count);
        outcome.size_bytes.push_back(queue.size_bytes);
    }
    return outcome;
}

}  // namespace pabal::bindings
