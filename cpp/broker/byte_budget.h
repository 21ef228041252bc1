// The limit on the memory that all requests of one shard may use together
// (its share of queued.max.request.bytes). A frame reserves its length before its memory is
// allocated; until then, its socket is not read. Reservations are granted in the order in which
// they were requested. Lives on that shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "io/gate.h"
#include "io/task.h"

namespace pabal::broker {

class ByteBudget {
public:
    // There is no limit if `limit_bytes` is zero or negative.
    ByteBudget(io::Clock& clock, std::int64_t limit_bytes)
        : clock_(clock), limit_bytes_(limit_bytes) {}

    // Reserves without waiting; returns false if there is no room. A request that exceeds the limit
    // by itself is granted when nothing else is reserved.
    bool try_reserve(std::size_t bytes);
    // Counts bytes that are in memory already; this may exceed the limit.
    void reserve_present(std::size_t bytes) { reserved_bytes_ += bytes; }
    // Waits for room. Returns false if the deadline passed first or the budget was closed.
    io::Task<bool> reserve(std::size_t bytes, Instant deadline);
    void release(std::size_t bytes);
    // Makes all current and later calls of `reserve` return false.
    void close();

    // Whether reading must stop until a reservation is released.
    bool exhausted() const {
        return limit_bytes_ > 0 && reserved_bytes_ >= static_cast<std::size_t>(limit_bytes_);
    }
    std::size_t reserved_bytes() const { return reserved_bytes_; }
    std::size_t waiting_count() const { return waiting_.size(); }

private:
    struct Waiter {
        io::Gate gate;
        std::size_t bytes;
        bool granted = false;
    };
    bool fits(std::size_t bytes) const;
    void grant();

    io::Clock& clock_;
    std::int64_t limit_bytes_;
    std::size_t reserved_bytes_ = 0;
    bool closed_ = false;
    std::deque<Waiter*> waiting_;
};

}  // namespace pabal::broker
