#include "columns/local_zone.h"

#include <ctime>

#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

std::int64_t local_offset_at(std::time_t instant) {
    std::tm parts{};
    return localtime_r(&instant, &parts) == nullptr ? 0 : parts.tm_gmtoff;
}

}  // namespace

std::optional<std::int64_t> LocalZone::offset_of(std::int64_t reading) {
    constexpr std::int64_t day_seconds = microseconds_per_day / microseconds_per_second;
    if (const std::int64_t day = whole_units(reading, day_seconds); day != day_) {
        day_ = day;
        offset_before_ = local_offset_at((day - 1) * day_seconds);
        offset_after_ = local_offset_at((day + 2) * day_seconds);
    }
    if (offset_before_ == offset_after_) return offset_before_;
    const bool is_before = local_offset_at(reading - offset_before_) == offset_before_;
    const bool is_after = local_offset_at(reading - offset_after_) == offset_after_;
    if (is_before == is_after) return std::nullopt;
    return is_before ? offset_before_ : offset_after_;
}

}  // namespace pabal::columns
