#include "bindings/queue_model.h"

#include <algorithm>

namespace pabal::bindings {
namespace {

// A time now and after the growth, which one instruction computes. Every processor has a maximum
// for pairs of doubles, and they hold whole microseconds exactly for 285 years.
using TimePair = double __attribute__((vector_size(16)));

TimePair later_of(TimePair left, TimePair right) {
    return left > right ? left : right;
}

struct alignas(64) ModelledQueue {
    TimePair free_at{};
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

// Returns the index after the window that begins at `first`.
std::size_t window_end(std::span<const std::int64_t> times, std::size_t first,
                       std::int64_t length) {
    constexpr std::size_t stride = 16;
    const std::int64_t until = times[first] + length;
    std::size_t end = first;
    while (end + stride < times.size() && times[end + stride] < until) end += stride;
    while (end < times.size() && times[end] < until) ++end;
    return end;
}

}  // namespace

QueueOutcome run_queues(QueueArrivals arrivals, std::uint32_t partitions, QueuePace pace,
                        std::span<std::int64_t> waits) {
    const auto [times, hashes, sizes] = arrivals;
    const std::uint64_t inverse = (UINT64_MAX / partitions) + 1;
    const TimePair work{static_cast<double>(pace.work), static_cast<double>(pace.grown_work)};
    std::vector<ModelledQueue> queues(partitions);
    QueueOutcome outcome;
    TimePair longest{};
    for (std::size_t at = 0; at < times.size();) {
        const auto first = static_cast<std::int64_t>(at);
        std::int64_t highest_mark = first;
        for (const std::size_t end = window_end(times, at, pace.window); at < end; ++at) {
            const auto time = static_cast<double>(times[at]);
            const TimePair now{time, time};
            ModelledQueue& queue = queues[remainder_by_inverse(hashes[at], inverse, partitions)];
            queue.free_at = later_of(queue.free_at, now) + work;
            const TimePair wait = queue.free_at - now;
            queue.record_count += 1;
            queue.size_bytes += sizes[at];
            queue.mark = std::max(queue.mark, first) + 1;
            longest = later_of(longest, wait);
            highest_mark = std::max(highest_mark, queue.mark);
            if (!waits.empty()) [[unlikely]]
                waits[at] = static_cast<std::int64_t>(wait[0]);
        }
        outcome.peak_count = std::max(outcome.peak_count, highest_mark - first);
        outcome.serial_count += highest_mark - first;
    }
    outcome.longest_wait = static_cast<std::int64_t>(longest[0]);
    outcome.grown_wait = static_cast<std::int64_t>(longest[1]);
    for (const ModelledQueue& queue : queues) {
        outcome.record_counts.push_back(queue.record_count);
        outcome.size_bytes.push_back(queue.size_bytes);
    }
    return outcome;
}

}  // namespace pabal::bindings
