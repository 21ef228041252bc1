// The Produce requests of one connection that are being appended on another shard, or that wait a
// turn to share a write with the next ones. A request for the same shard follows them at once; any
// other one waits until they have ended. Lives on the connection's shard, except for `arrivals`.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>

#include "io/gate.h"
#include "io/mailbox.h"
#include "io/turnstile.h"

namespace pabal::broker {

class AppendLane {
public:
    bool is_empty() const { return request_count_ == 0; }
    // `shard` is the one that has all partitions of the request, if there is such a shard.
    bool admits(std::optional<io::ShardId> shard) const { return is_empty() || shard == shard_; }
    // Only the connection's newest request can wait.
    void open_when_empty(io::Gate* gate) { waiter_ = gate; }

    void enter(io::ShardId shard) {
        shard_ = shard;
        ++request_count_;
    }
    void leave() {
        if (--request_count_ == 0 && waiter_) std::exchange(waiter_, nullptr)->open();
    }
    // For use on the lane's shard, where the requests arrive in order but may suspend.
    io::Turnstile* arrivals() { return &arrivals_; }

private:
    io::ShardId shard_ = io::first_shard;
    std::size_t request_count_ = 0;
    io::Gate* waiter_ = nullptr;
    io::Turnstile arrivals_;
};

}  // namespace pabal::broker
