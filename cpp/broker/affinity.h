// Tells a connection which shard suits it: the one whose partitions or coordinators most of its
// requests use, or the one it was dealt to if they use several alike. Pure.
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
    // at least about three quarters of their uses, or `home` if none had much more than half.
    // A new connection follows its first two uses, if they agree.
    std::optional<io::ShardId> request_ended(io::ShardId home) {
        // A move costs about two crossings, and many connections send only now and then.
        if (is_new_ && use_count_ >= 2) {
            is_new_ = false;
            if (lead_ == use_count_) return favourite_;
        }
        if (++request_count_ < window) return std::nullopt;
        const Affinity last = std::exchange(*this, Affinity());
        is_new_ = false;
        if (last.use_count_ * 2 < window) return std::nullopt;
        if (last.lead_ * 2 >= last.use_count_) return last.favourite_;
        return last.lead_ * 8 <= last.use_count_ ? std::optional(home) : std::nullopt;
    }

private:
    static constexpr std::int64_t window = 32;

    io::ShardId favourite_ = io::first_shard;
    std::int64_t lead_ = 0;
    std::int64_t use_count_ = 0;
    std::int64_t request_count_ = 0;
    bool is_new_ = true;
};

}  // namespace pabal::broker
