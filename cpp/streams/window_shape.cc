#include "streams/window_shape.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "columns/time_zone.h"
#include "streams/window_grid.h"

namespace pabal::streams {
namespace {

Error bad_window(std::string message) {
    return {ErrorCode::invalid_request, std::move(message)};
}

std::string in_units(Duration duration) {
    const std::int64_t milliseconds = duration.to_milliseconds();
    for (const auto& [size, unit] :
         {std::pair{86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}}) {
        if (milliseconds % size == 0) return fmt::format("{}{}", milliseconds / size, unit);
    }
    return fmt::format("{}ms", milliseconds);
}

Result<std::string> check_fixed(const Window& window) {
    const bool has_months = window.months > 0;
    if (!has_months) PABAL_TRY(check_duration("a window's step", window.step, false));
    const std::string size =
        has_months ? fmt::format("{}mo", window.months) : in_units(window.size);
    const std::string step =
        has_months ? fmt::format("{}mo", window.step_months) : in_units(window.step);
    if (window.step > window.size || window.step_months > window.months) {
        return bad_window(fmt::format(
            "a window of {} cannot move in steps of {}: rows between windows would be lost", size,
            step));
    }
    std::string name = "-" + size + (step == size ? "" : "-every-" + step);
    if (window.offset != Duration()) name += "-from-" + in_units(window.offset);
    if (window.zone.empty()) return name;

    PABAL_TRY_ASSIGN(const auto clocks, columns::TimeZone::named(window.zone));
    constexpr std::int64_t hour = 3'600'000;
    const std::int64_t every = window.step.to_milliseconds();
    if (!has_months && hour % every != 0 &&
        std::gcd(window.size.to_milliseconds(), every) <= hour) {
        return bad_window(
            "with time_zone=, a window's step has to divide an hour, or its size and step have to "
            "be multiples of more than an hour");
    }
    const Duration change = clock_change(clocks);
    if (!has_months && hour % every == 0 && change.to_milliseconds() % every != 0) {
        return bad_window(fmt::format(
            "the clocks of {} change by {}: choose a step that divides this, or a longer one",
            window.zone, in_units(change)));
    }
    std::string zone = window.zone;
    std::ranges::replace(zone, '/', '-');
    return name + "-" + zone;
}

}  // namespace

Status check_duration(const char* name, Duration duration, bool may_be_zero) {
    constexpr Duration century = Duration::seconds(100LL * 366 * 86'400);
    const Duration least = Duration::milliseconds(may_be_zero ? 0 : 1);
    if (duration >= least && duration <= century) return {};
    return bad_window(fmt::format("{} must be between {} ms and 100 years, not {} ms", name,
                                  least.to_milliseconds(), duration.to_milliseconds()));
}

Result<std::string> check_window(const Aggregate& aggregate) {
    using Kind = Window::Kind;
    const Window& window = aggregate.window;
    if (window.kind == Kind::none) return std::string();
    if (window.kind == Kind::rows) return fmt::format("-{}-rows", window.row_count);
    const bool is_session = window.kind == Kind::session;
    if (window.months == 0) {
        PABAL_TRY(
            check_duration(is_session ? "a session's gap" : "a window's size", window.size, false));
    }
    PABAL_TRY(check_duration("grace", window.grace, true));
    const bool tumbles = window.kind == Kind::fixed && window.step == window.size &&
                         window.step_months == window.months;
    if (aggregate.fold && !tumbles) {
        return bad_window(
            "fold works without a window or in tumbling ones, because its results cannot be "
            "merged; use agg or process");
    }
    if (window.kind == Kind::fixed) return check_fixed(window);
    if (!is_session && aggregate.emits_updates)
        return bad_window("a sliding window ends with its last row, so it has no updates to emit");
    return (is_session ? "-session-" : "-sliding-") + in_units(window.size);
}

}  // namespace pabal::streams
