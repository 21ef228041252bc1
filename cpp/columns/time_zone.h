// Time zones, and the text of timestamps in them. Zones come from the files of tzdata, which are
// read once for each zone. Threads can share a zone.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "columns/timestamps.h"
#include "columns/type.h"

namespace pabal::columns {

struct ZoneHistory;

// What a calendar and a clock show.
struct Reading {
    std::int64_t day = 0;   // Since 1970.
    std::int64_t time = 0;  // Microseconds since midnight.

    // Returns the timestamp at which clocks in UTC show this.
    __int128_t in_utc() const { return __int128_t{day} * microseconds_per_day + time; }
};

class TimeZone {
public:
    // The offsets that a reading of the clock can have, in microseconds. They differ near a change
    // of the clocks: a reading occurs twice if `before` is greater, and never if it is less.
    struct Offsets {
        std::int64_t before = 0;
        std::int64_t after = 0;
        __int128_t change = 0;  // The timestamp of that change.
    };

    // An empty name, like the default constructor, gives UTC.
    static Result<TimeZone> named(std::string_view name);
    // Sets where to look for zones before the system's folder. Call it before any zone is used.
    static void also_search(const std::vector<std::string>& directories);

    bool is_utc() const { return zone_ == nullptr; }
    // Returns the microseconds by which the clocks are ahead of UTC at a timestamp.
    std::int64_t offset_at(std::int64_t timestamp) const;
    // Returns e.g. "CEST".
    std::string_view abbreviation_at(std::int64_t timestamp) const;
    Reading reading_at(std::int64_t timestamp) const;
    Offsets offsets_of(Reading reading) const;

private:
    std::shared_ptr<const ZoneHistory> zone_;
};

// Writes the values of a type of dates, times or timestamps in ISO 8601.
class TimeWriter {
public:
    explicit TimeWriter(const Type& type);

    // Takes a position with room for `max_time_bytes`, and returns the position after the text.
    char* operator()(char* to, std::int64_t value) const;

private:
    char* (*write_)(char* to, std::int64_t value);
    TimeZone zone_;
};

}  // namespace pabal::columns
