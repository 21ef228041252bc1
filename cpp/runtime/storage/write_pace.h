// Tells whether writes to a log directory block for so long that a shard should leave them to the
// disk pool. A single slow write proves nothing, because the thread may have been preempted. Pure.
#pragma once

#include "base/time.h"

namespace pabal::runtime {

class WritePace {
public:
    bool is_slow() const { return slow_; }
    // Whether the next write should be timed. While all are fast, samples are enough.
    bool takes_sample() { return contrary_count_ > 0 || write_count_++ % 8 == 0; }

    // Takes the duration of one write into account.
    void record(Duration duration) {
        contrary_count_ = (duration > slow_write) == slow_ ? 0 : contrary_count_ + 1;
        if (contrary_count_ < writes_in_a_row) return;
        slow_ = !slow_;
        contrary_count_ = 0;
    }

private:
    static constexpr Duration slow_write = Duration::milliseconds(1);
    static constexpr int writes_in_a_row = 4;

    bool slow_ = false;
    int contrary_count_ = 0;
    unsigned write_count_ = 0;
};

}  // namespace pabal::runtime
