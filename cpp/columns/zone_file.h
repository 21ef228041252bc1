// Reads the file of a time zone (TZif, RFC 9636). Debian 12's cctz and Abseil both misread the slim
// files that Python's package tzdata and newer systems have.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::columns {

// After 400 years, dates fall on the same weekdays again.
inline constexpr std::int64_t seconds_per_calendar_cycle = 146'097LL * 86'400;

// The time between two changes of a zone's clocks.
struct ZonePeriod {
    std::int64_t start = 0;   // Seconds since 1970.
    std::int64_t offset = 0;  // Seconds by which the clocks are ahead of UTC.
    std::string abbreviation;
};

struct ZoneHistory {
    // In the order of time. The first one starts before any timestamp.
    std::vector<ZonePeriod> periods;
    // The periods of the calendar cycle that starts at this second repeat forever.
    std::int64_t repeats_from = INT64_MAX;
};

// Returns nothing if the content is malformed.
std::optional<ZoneHistory> read_zone_file(std::string_view content);

}  // namespace pabal::columns
