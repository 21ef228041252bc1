// The bytes that were appended to the logs of a shard and not flushed yet. They bound what a
// restart after a kill has to read, so the largest are flushed when they grow too many; logs with
// flush.ms are flushed when their time has come. Owned by PartitionContext; lives on the shard.
#pragma once

#include <cstdint>
#include <vector>

#include "base/time.h"
#include "io/clock.h"

namespace pabal::runtime {

class UnflushedLogs;

// One log in that account.
class FlushableLog {
public:
    virtual ~FlushableLog() = default;
    // Flushes the log on the disk pool, soon.
    virtual void want_flush() = 0;

private:
    friend class UnflushedLogs;
    std::int64_t unflushed_bytes_ = 0;
    std::int64_t flush_milliseconds_ = INT64_MAX;
    std::int32_t dirty_index_ = -1;  // -1 while all is flushed.
    Instant dirty_since_;
};

class UnflushedLogs {
public:
    struct Limits {
        std::int64_t bytes_of_one = 64 << 20;
        std::int64_t bytes_of_all = 256 << 20;
    };

    UnflushedLogs(io::Clock* clock, Limits limits)
        : clock_(clock), limits_(limits), flush_largest_at_(limits.bytes_of_all) {}
    ~UnflushedLogs() { disarm_timer(); }
    UnflushedLogs(const UnflushedLogs&) = delete;
    UnflushedLogs& operator=(const UnflushedLogs&) = delete;

    // `log` has so many unflushed bytes now, and this flush.ms. Called after each append.
    void update(FlushableLog* log, std::int64_t bytes, std::int64_t flush_milliseconds);
    // Nothing is flushed any more because of its age.
    void stop();

private:
    void flush_largest();
    std::int64_t next_limit() const;
    void flush_overdue();
    void arm_timer(Instant due);
    void disarm_timer();

    io::Clock* clock_;
    Limits limits_;
    std::vector<FlushableLog*> dirty_;
    std::int64_t total_bytes_ = 0;
    std::int64_t flush_largest_at_;  // Of the total.
    io::TimerId timer_ = 0;
    Instant timer_due_;
    bool stopped_ = false;
};

}  // namespace pabal::runtime
