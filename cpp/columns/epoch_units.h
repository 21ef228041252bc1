// Tells from its size that a number of milliseconds since 1970 has another unit. A caller may
// only refuse the number, and never convert it.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace pabal::columns {

// The dates of our time in another unit. As milliseconds, they are before May 1970 or after 5000.
struct EpochUnit {
    constexpr bool has(std::int64_t number) const { return number >= begin && number < end; }

    std::string_view name;
    std::int64_t begin = 0;
    std::int64_t end = 0;
};

inline constexpr EpochUnit in_seconds{"seconds", 946'684'800, 10'000'000'000};  // 2000 to 2286.
inline constexpr EpochUnit in_microseconds{"microseconds", 100'000'000'000'000,
                                           100'000'000'000'000'000};
inline constexpr EpochUnit in_nanoseconds{"nanoseconds", in_microseconds.end, INT64_MAX};
inline constexpr std::array other_epoch_units{in_seconds, in_microseconds, in_nanoseconds};

}  // namespace pabal::columns
