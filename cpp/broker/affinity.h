// Tells a connection when most of its requests are for partitions or coordinators of another shard.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "io/mailbox.h"

namespace pabal::broker {

class Affinity {
public:
    // A request has used a partition or coordinator of this shard. Boyer and Moore's majority vote.
    void used(io::ShardId shard) {
        ++use_count_;
        if (lead_ == 0) favourite_ = shard;
        lead_ += shard == favourite_ ? 1 : -1;
    }

    // Counts a finished request. At the end of each window of requests, returns the shard that had
    // at least about three quarters of their uses.
    std::optional<io::ShardId> request_ended() {
        if (++request_count_ < window) return std::nullopt;
        const Affinity last = std::exchange(*this, Affinity());
        if (last.lead_ * 2 < last.use_count_ || last.use_count_ * 2 < window) return std::nullopt;
        return last.favourite_;
    }

private:
    static constexpr std::int64_t window = 32;

    io::ShardId favourite_ = io::first_shard;
    std::int64_t lead_ = 0;
    std::int64_t use_count_ = 0;
    std::int64_t request_count_ = 0;
};

}  // namespace pabal::broker
