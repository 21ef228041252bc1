// How many rows a task may handle in one call. A call delays commits, queries and the other tasks
// of its thread, and one that outlasts the transaction would be repeated for ever. So the number
// follows the time that calls take. It outlives the task, which an abort replaces.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace pabal::application {

class Pace {
public:
    std::size_t row_count() const { return row_count_; }

    void took(std::size_t rows, Duration time) {
        if (rows == 0) return;
        const std::int64_t nanoseconds = std::max<std::int64_t>(time.to_nanoseconds(), 1);
        const auto fitting = [&](Duration allowed) {
            const auto all = static_cast<std::int64_t>(rows) * allowed.to_nanoseconds();
            return std::max<std::size_t>(static_cast<std::size_t>(all / nanoseconds), 1);
        };
        // Cheap rows may be followed by such costly ones again, so a long call keeps the number low
        // for as long as it has taken. With few rows, the call itself was slow.
        penalty_ = std::max(penalty_ - time, Duration());
        if (penalty_ == Duration()) ceiling_ = most_rows;
        if (time > longest_call && rows > first_count) {
            ceiling_ = std::min(ceiling_, fitting(longest_call));
            penalty_ = penalty_ + time;
        }
        const std::size_t next = std::min({fitting(usual_call), 8 * row_count_, ceiling_});
        // A small batch says little: the function may have a high cost for each call.
        if (next > row_count_ || time > usual_call) row_count_ = next;
    }

private:
    static constexpr Duration usual_call = Duration::milliseconds(50);
    static constexpr Duration longest_call = Duration::seconds(1);

    static constexpr std::size_t first_count = 4;
    static constexpr std::size_t most_rows = 1 << 20;

    std::size_t row_count_ = first_count;
    std::size_t ceiling_ = most_rows;
    Duration penalty_;
};

// Those of one task.
struct Paces {
    Pace read;      // Records of its inputs.
    Pace released;  // Rows that its steps take from their state.
};

}  // namespace pabal::application
