// The functions of timestamps, in UTC, and of durations.

#include "columns/kernels/call.h"
#include "columns/kernels/time_format.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

// 1970 began on a Thursday.
constexpr std::int64_t days_from_monday_to_1970 = 3;

// Both round down, and take a positive unit.
std::int64_t whole_units(std::int64_t value, std::int64_t unit) {
    return value / unit - (value % unit < 0);
}
std::int64_t rest_of_unit(std::int64_t value, std::int64_t unit) {
    return value % unit + (value % unit < 0 ? unit : 0);
}

template <int Date::*part>
ColumnPtr part_of_date(Call& call) {
    const auto times = call.integers(0);
    return call.map([&](std::size_t row) {
        return date_of_day(whole_units(times[row], microseconds_per_day)).*part;
    });
}

template <std::int64_t unit_seconds, std::int64_t unit_count>
ColumnPtr part_of_time(Call& call) {
    const auto times = call.integers(0);
    return call.map([&](std::size_t row) {
        return rest_of_unit(whole_units(times[row], unit_seconds * microseconds_per_second),
                            unit_count);
    });
}

ColumnPtr day_of_week(Call& call) {
    const auto times = call.integers(0);
    return call.map([&](std::size_t row) {
        const std::int64_t days = whole_units(times[row], microseconds_per_day);
        return rest_of_unit(days + days_from_monday_to_1970, 7) + 1;
    });
}

Status check_fixed_interval(Term* term) {
    const auto* every = term->arguments[1].literal<std::int64_t>();
    if (every == nullptr || *every <= 0) return refusal("the interval must be a positive constant");
    return {};
}

ColumnPtr truncate_to_fixed(Call& call) {
    const auto times = call.integers(0);
    const std::int64_t every = call.integers(1)[0];
    return call.map([&](std::size_t row) -> std::int64_t {
        std::int64_t start = 0;
        if (__builtin_sub_overflow(times[row], rest_of_unit(times[row], every), &start))
            return call.overflow(row);
        return start;
    });
}

// One of the two is zero.
struct CalendarInterval {
    std::int64_t days = 0;
    std::int64_t months = 0;
};

Status check_calendar_interval(Term* term) {
    static constexpr std::pair<std::string_view, CalendarInterval> units[] = {
        {"w", {7, 0}}, {"mo", {0, 1}}, {"q", {0, 3}}, {"y", {0, 12}}};
    const auto* every = term->arguments[1].literal<std::string>();
    for (const auto& [unit, one] : units) {
        if (every == nullptr || !every->ends_with(unit)) continue;
        const auto count = parse_integer(every->substr(0, every->size() - unit.size())).value_or(0);
        if (count < 1 || count > 10'000) break;
        term->prepared = std::make_shared<const CalendarInterval>(
            CalendarInterval{count * one.days, count * one.months});
        return {};
    }
    return refusal("the interval must be between 1 and 10000 of the unit w, mo, q or y");
}

ColumnPtr truncate_to_calendar(Call& call) {
    const auto times = call.integers(0);
    const auto every = call.prepared<CalendarInterval>();
    return call.map([&](std::size_t row) -> std::int64_t {
        std::int64_t day = whole_units(times[row], microseconds_per_day);
        if (every.days != 0) {
            // Weeks count from the first Monday of 1970.
            day -= rest_of_unit(day + days_from_monday_to_1970 - 7, every.days);
        } else {
            const Date date = date_of_day(day);
            std::int64_t month = (date.year - 1970) * 12 + date.month - 1;
            month -= rest_of_unit(month, every.months);
            day = days_since_1970({static_cast<int>(1970 + whole_units(month, 12)),
                                   static_cast<int>(rest_of_unit(month, 12)) + 1, 1});
        }
        std::int64_t start = 0;
        if (__builtin_mul_overflow(day, microseconds_per_day, &start)) return call.overflow(row);
        return start;
    });
}

ColumnPtr nanoseconds_since_1970(Call& call) {
    const auto times = call.integers(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        std::int64_t nanoseconds = 0;
        if (__builtin_mul_overflow(times[row], 1000, &nanoseconds)) return call.overflow(row);
        return nanoseconds;
    });
}

template <std::int64_t unit>
ColumnPtr units_since_1970(Call& call) {
    const auto times = call.integers(0);
    return call.map([&](std::size_t row) { return whole_units(times[row], unit); });
}

Status check_epoch(Term* term) {
    static constexpr std::pair<std::string_view, Kernel> kernels[] = {
        {"ns", nanoseconds_since_1970},
        {"us", units_since_1970<1>},
        {"ms", units_since_1970<1000>},
        {"s", units_since_1970<microseconds_per_second>},
        {"d", units_since_1970<microseconds_per_day>}};
    const auto* wanted = term->arguments[1].literal<std::string>();
    for (const auto& [unit, kernel] : kernels) {
        if (wanted == nullptr || unit != *wanted) continue;
        term->kernel = kernel;
        return {};
    }
    return refusal("the unit must be ns, us, ms, s or d");
}

Status check_total_seconds(Term* term) {
    if (term->option("fractional", false)) term->type.kind = Kind::real;
    return {};
}

ColumnPtr seconds_of_durations(Call& call) {
    const auto durations = call.integers(0);
    if (call.term().type.kind == Kind::real)
        return call.map([&](std::size_t row) { return static_cast<double>(durations[row]) / 1e6; });
    return call.map([&](std::size_t row) { return durations[row] / microseconds_per_second; });
}

Status check_time_format(Term* term) {
    const auto* written = term->arguments[1].literal<std::string>();
    if (written == nullptr) return refusal("the format must be a constant str");
    PABAL_TRY_ASSIGN(TimeFormat format, TimeFormat::of(*written));
    term->prepared = std::make_shared<const TimeFormat>(std::move(format));
    return {};
}

ColumnPtr parse_formatted_times(Call& call) {
    const auto& format = call.prepared<TimeFormat>();
    const auto texts = call.texts(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        if (const auto time = format.parse(texts[row])) return *time;
        return call.reject(row, "a time in this format");
    });
}

}  // namespace

std::span<const Operation> time_operations() {
    using enum Kind;
    static constexpr Operation table[] = {
        {"dt.year", {timestamp}, integer, part_of_date<&Date::year>},
        {"dt.month", {timestamp}, integer, part_of_date<&Date::month>},
        {"dt.day", {timestamp}, integer, part_of_date<&Date::day>},
        {"dt.hour", {timestamp}, integer, part_of_time<3600, 24>},
        {"dt.minute", {timestamp}, integer, part_of_time<60, 60>},
        {"dt.second", {timestamp}, integer, part_of_time<1, 60>},
        {"dt.weekday", {timestamp}, integer, day_of_week},
        {"dt.truncate", {timestamp, duration}, timestamp, truncate_to_fixed, check_fixed_interval},
        {"dt.truncate",
         {timestamp, text},
         timestamp,
         truncate_to_calendar,
         check_calendar_interval},
        {"dt.epoch", {timestamp, text}, integer, nullptr, check_epoch},
        {"dt.total_seconds", {duration}, integer, seconds_of_durations, check_total_seconds},
        {"str.to_datetime", {text, text}, timestamp, parse_formatted_times, check_time_format},
    };
    return table;
}

}  // namespace pabal::columns
