// Decides whether something that commits wait for is stalled: a shard, a disk or another broker.
// It is, while it is late, once it has been late for a whole *patience*. Time without a delay
// makes up for a quarter as much, so one rule covers what hangs, what is slow and what flaps. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/time.h"

namespace pabal::replication {

class Stall {
public:
    static constexpr std::int64_t checks_per_patience = 6;

    // A shorter patience would take a busy machine for a sick one.
    static constexpr Duration patience(Duration session_timeout) {
        return std::max(session_timeout, Duration::seconds(3));
    }

    // Takes the result of a check. `intervals` have passed since the last one.
    void checked(Duration wait, bool is_late, std::int64_t intervals) {
        waits_[check_count_++ % waits_.size()] = wait;
        // A process that was stopped finds everything late, but only once.
        const std::int64_t added = late_weight * std::clamp<std::int64_t>(intervals, 1, 2);
        lateness_ = std::clamp<std::int64_t>(lateness_ + (is_late ? added : -1), 0, limit);
    }

    bool is_stalled() const { return lateness_ == limit; }
    // Returns the longest wait within twice the patience.
    Duration longest_wait() const { return std::ranges::max(waits_); }

private:
    static constexpr std::int64_t late_weight = 4;
    static constexpr std::int64_t limit = late_weight * checks_per_patience;

    std::array<Duration, 2 * checks_per_patience> waits_{};
    std::size_t check_count_ = 0;
    std::int64_t lateness_ = 0;
};

}  // namespace pabal::replication
