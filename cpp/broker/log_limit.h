// A limit on the log lines that clients can cause at will: so many in each period. Pure.
#pragma once

#include <cstdint>
#include <utility>

#include "base/time.h"

namespace pabal::broker {

class LogLimit {
public:
    LogLimit(int line_count, Duration period) : line_count_(line_count), period_(period) {}

    // Counts a line, and returns whether it may be logged.
    bool admit(Instant now) {
        if (now >= period_end_) {
            period_end_ = now + period_;
            left_count_ = line_count_;
        }
        if (left_count_ == 0) {
            ++dropped_count_;
            return false;
        }
        --left_count_;
        return true;
    }
    // Returns the number of lines that were not admitted since the last call.
    std::uint64_t take_dropped_count() { return std::exchange(dropped_count_, 0); }

private:
    int line_count_;
    Duration period_;
    Instant period_end_;
    int left_count_ = 0;  // In this period.
    std::uint64_t dropped_count_ = 0;
};

}  // namespace pabal::broker
