#include "streams/window_grid.h"

#include <cstdlib>
#include <numeric>

namespace pabal::streams {
namespace {

using columns::microseconds_per_day;
using columns::rest_of_unit;
using columns::whole_units;

constexpr std::int64_t microseconds_per_hour = microseconds_per_day / 24;
constexpr Time start_of_2020 = 18'262 * microseconds_per_day;

std::int64_t rounded_down(std::int64_t value, std::int64_t unit) {
    return value - rest_of_unit(value, unit);
}

}  // namespace

Duration clock_change(const columns::TimeZone& zone) {
    const Time summer = start_of_2020 + 182 * microseconds_per_day;
    return Duration::microseconds(std::abs(zone.offset_at(summer) - zone.offset_at(start_of_2020)));
}

WindowGrid::WindowGrid(const Window& window)
    : counts_months_(window.months > 0),
      size_(counts_months_ ? window.months : window.size.to_microseconds()),
      step_(counts_months_ ? window.step_months : window.step.to_microseconds()),
      pane_(std::gcd(size_, step_)),
      offset_(window.offset.to_microseconds()),
      zone_(*columns::TimeZone::named(window.zone)) {
    if (counts_months_ || microseconds_per_hour % step_ != 0) return;
    // Clocks change by whole steps, and an hour that occurs twice is two windows.
    offset_ -= zone_.offset_at(start_of_2020);
    zone_ = {};
}

WindowGrid::Pane WindowGrid::pane_of(Time time) const {
    const std::int64_t position = position_of(time);
    return {time_at(position), time_at(position + pane_)};
}

Time WindowGrid::end_after(Time time) const {
    return time_at(rounded_down(position_of(time) - size_, step_) + step_ + size_);
}

Time WindowGrid::start_of(Time end) const {
    std::int64_t start = rounded_down(position_of(end) - size_, step_);
    // Of the windows that end while a clock is put forward, the first has all their rows.
    while (!zone_.is_utc() && time_at(start - step_ + size_) == end) start -= step_;
    return time_at(start);
}

Time WindowGrid::last_end(Time pane_end) const {
    return time_at(rounded_down(position_of(pane_end - 1), step_) + size_);
}

std::int64_t WindowGrid::longest() const {
    return (counts_months_ ? size_ * 31 * microseconds_per_day : size_) +
           (zone_.is_utc() ? 0 : 2 * microseconds_per_hour);
}

std::int64_t WindowGrid::position_of(Time time) const {
    std::int64_t position = time + (zone_.is_utc() ? 0 : zone_.offset_at(time)) - offset_;
    if (counts_months_) {
        const columns::Date date =
            columns::date_of_day(whole_units(position, microseconds_per_day));
        position = std::int64_t{date.year - 1970} * 12 + date.month - 1;
    }
    position = rounded_down(position, pane_);
    // A clock that is put back does not return to the pane before.
    while (!zone_.is_utc() && time_at(position + pane_) <= time) position += pane_;
    return position;
}

Time WindowGrid::time_at(std::int64_t position) const {
    if (counts_months_) {
        const columns::Date first{static_cast<int>(1970 + whole_units(position, 12)),
                                  static_cast<int>(1 + rest_of_unit(position, 12))};
        position = columns::days_since_1970(first) * microseconds_per_day;
    }
    const Time local = position + offset_;
    if (zone_.is_utc()) return local;
    const auto offsets = zone_.offsets_of(
        {whole_units(local, microseconds_per_day), rest_of_unit(local, microseconds_per_day)});
    const bool is_skipped = offsets.before < offsets.after;
    return is_skipped ? static_cast<Time>(offsets.change) : local - offsets.before;
}

}  // namespace pabal::streams
