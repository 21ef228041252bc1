// The time zone of this process, as the C library and Python's `datetime` know it. An instance
// remembers the offsets around the last day that it was asked for. Used by one thread at a time.
#pragma once

#include <cstdint>
#include <optional>

namespace pabal::columns {

class LocalZone {
public:
    // Returns the seconds by which the clocks are ahead of UTC when they show a reading, which is
    // in seconds since 1970. Returns nothing if they skip the reading, or show it twice.
    std::optional<std::int64_t> offset_of(std::int64_t reading);

private:
    std::optional<std::int64_t> day_;  // Since 1970.
    std::int64_t offset_before_ = 0;   // Of that day.
    std::int64_t offset_after_ = 0;
};

}  // namespace pabal::columns
