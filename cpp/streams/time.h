// Event time, in microseconds since 1970 like the timestamps of columns.
#pragma once

#include <cstdint>

#include "base/time.h"

namespace pabal::streams {

using Time = std::int64_t;

inline constexpr Time no_time = INT64_MIN;      // No record was read yet.
inline constexpr Time end_of_time = INT64_MAX;  // No record will follow.

inline Time time_of(WallTime wall) {
    return wall.milliseconds * 1000;
}

// Returns `time` + `microseconds`. The two times above stay what they are.
inline Time shifted(Time time, std::int64_t microseconds) {
    return time == no_time || time == end_of_time ? time : time + microseconds;
}

}  // namespace pabal::streams
