// A quota for the bytes per second that replicas out of sync may take (KIP-73), so that a
// reassignment leaves bandwidth for clients. There is one quota for leaders and one for followers.
// Allows bursts of one second's worth. Shared by all shards of a broker.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "base/time.h"

namespace pabal::runtime {

class ReplicationQuota {
public:
    void set_rate(std::int64_t bytes_per_second) {
        if (rate_.exchange(bytes_per_second) != bytes_per_second) spent_until_ = INT64_MIN;
    }

    std::int64_t rate() const { return rate_; }
    bool exceeded(Instant now) const { return rate_ <= 0 || spent_until_ >= now.to_nanoseconds(); }
    void record(std::size_t bytes, Instant now) {
        const std::int64_t rate = rate_;
        if (rate <= 0) return;
        const std::int64_t cost = static_cast<std::int64_t>(bytes) * second / rate;
        const std::int64_t earliest = now.to_nanoseconds() - second;
        std::int64_t until = spent_until_;
        while (!spent_until_.compare_exchange_weak(until, std::max(until, earliest) + cost)) {
        }
    }

private:
    static constexpr std::int64_t second = 1'000'000'000;

    std::atomic<std::int64_t> rate_ = INT64_MAX;
    // The link time, in nanoseconds, up to which the rate is used up.
    std::atomic<std::int64_t> spent_until_ = INT64_MIN;
};

struct ReplicationQuotas {
    ReplicationQuota leader;
    ReplicationQuota follower;
    ReplicationQuota directory_moves;  // Copies between the log directories of this broker.
};

}  // namespace pabal::runtime
