#include "columns/zone_file.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

constexpr std::int64_t zone_day = 86'400;
constexpr std::int64_t zone_horizon = 1LL << 44;  // Seconds; no timestamp is that far from 1970.
constexpr std::size_t zone_header_bytes = 44;
constexpr std::size_t zone_type_bytes = 6;

struct ZoneTables {
    std::string_view starts, type_indexes, types, abbreviations;
};

// Removes a header and its tables from the front of a file.
std::optional<ZoneTables> take_zone_tables(std::string_view* rest, std::size_t time_bytes) {
    if (rest->size() < zone_header_bytes || !rest->starts_with("TZif")) return std::nullopt;
    std::array<std::size_t, 6> counts{};
    for (std::size_t at = 0; at < counts.size(); ++at) {
        counts[at] = load_big_endian<std::uint32_t>(&as_bytes(*rest)[20 + 4 * at]);
    }
    const auto [universal, standard, leaps, changes, types, letters] = counts;
    bool is_whole = true;
    const auto take = [&](std::size_t bytes) {
        const std::string_view taken = rest->substr(0, bytes);
        is_whole = is_whole && taken.size() == bytes;
        rest->remove_prefix(taken.size());
        return taken;
    };
    take(zone_header_bytes);
    const ZoneTables tables{take(changes * time_bytes), take(changes),
                            take(types * zone_type_bytes), take(letters)};
    take(standard + universal);
    if (!is_whole || leaps != 0) return std::nullopt;  // Timestamps count no leap seconds.
    return tables;
}

// A period replaces one with the same start, and is ignored before that.
void add_period(ZoneHistory* history, ZonePeriod period) {
    auto& periods = history->periods;
    if (!periods.empty() && periods.back().start == period.start) periods.pop_back();
    if (periods.empty() || periods.back().start < period.start)
        periods.push_back(std::move(period));
}

bool add_listed_period(ZoneHistory* history, const ZoneTables& tables, std::int64_t start,
                       std::size_t index) {
    if (index * zone_type_bytes >= tables.types.size() || start > zone_horizon) return false;
    const std::string_view type = tables.types.substr(index * zone_type_bytes, zone_type_bytes);
    const auto first_letter = static_cast<std::uint8_t>(type.back());
    if (first_letter >= tables.abbreviations.size()) return false;
    const std::string_view letters = tables.abbreviations.substr(first_letter);
    add_period(history, {std::max(start, -zone_horizon),
                         load_big_endian<std::int32_t>(as_bytes(type).data()),
                         std::string(letters.substr(0, letters.find('\0')))});
    return true;
}

// Converts "2", "-3:30" or "1:02:03".
std::int64_t seconds_of_rule(std::string_view text, std::int64_t if_empty) {
    if (text.empty()) return if_empty;
    if (text[0] == '-') return -seconds_of_rule(text.substr(1), 0);
    std::int64_t seconds = 0;
    for (const std::int64_t unit : {3600, 60, 1}) {
        const std::string_view digits = text.substr(0, text.find(':'));
        seconds += unit * parse_integer(digits).value_or(0);
        text.remove_prefix(std::min(digits.size() + 1, text.size()));
    }
    return seconds;
}

// "M3.5.0" is March's fifth or last Sunday. "J60" is always 1 March; "59" counts leap days too.
std::int64_t day_of_rule(std::string_view text, int year) {
    const std::int64_t new_year = days_since_1970({year, 1, 1});
    if (text[0] == 'J') {
        const std::int64_t day = parse_integer(text.substr(1)).value_or(0);
        return new_year + day - (day >= 60 && days_in_month(year, 2) == 29 ? 0 : 1);
    }
    if (text[0] != 'M') return new_year + parse_integer(text).value_or(0);
    const auto month = static_cast<int>(parse_integer(text.substr(1, text.size() - 5)).value_or(1));
    const std::int64_t week = text[text.size() - 3] - '0', weekday = text.back() - '0';
    const std::int64_t first = days_since_1970({year, month, 1});
    constexpr int thursday = 4;  // 1 January 1970.
    const std::int64_t later = rest_of_unit(weekday - thursday - first, 7) + 7 * (week - 1);
    return first + (later < days_in_month(year, month) ? later : later - 7);
}

// Continues the history for a calendar cycle by a rule such as "CET-1CEST,M3.5.0,M10.5.0/3".
bool add_yearly_periods(ZoneHistory* history, const std::string& rule) {
    const std::string time = R"(([-+]?\d{1,3}(?::\d\d){0,2}))";
    const std::string name = R"(<?([A-Za-z]+|[-+]\d+)>?)";
    const std::string change = R"(,(M(?:[1-9]|1[0-2])\.[1-5]\.[0-6]|J?\d{1,3})(?:/)" + time + ")?";
    const RE2 pattern("\n" + name + time + name + time + "?" + change + change + "\n");
    ZonePeriod winter, summer;
    std::string winter_lag, summer_lag, summer_day, summer_time, winter_day, winter_time;
    if (!RE2::FullMatch(rule, pattern, &winter.abbreviation, &winter_lag, &summer.abbreviation,
                        &summer_lag, &summer_day, &summer_time, &winter_day, &winter_time)) {
        return false;
    }
    winter.offset = -seconds_of_rule(winter_lag, 0);
    summer.offset = -seconds_of_rule(summer_lag, -winter.offset - 3600);
    const int first_year = date_of_day(whole_units(history->periods.back().start, zone_day)).year;
    history->repeats_from = days_since_1970({first_year + 2, 1, 1}) * zone_day;
    for (int year = first_year; year <= first_year + 402; ++year) {
        const auto reading = [&](std::string_view day, std::string_view clock) {
            return day_of_rule(day, year) * zone_day + seconds_of_rule(clock, 7200);
        };
        summer.start = reading(summer_day, summer_time) - winter.offset;
        winter.start = reading(winter_day, winter_time) - summer.offset;
        const auto [earlier, later] = std::ranges::minmax(summer, winter, {}, &ZonePeriod::start);
        add_period(history, earlier);
        add_period(history, later);
    }
    return true;
}

}  // namespace

std::optional<ZoneHistory> read_zone_file(std::string_view content) {
    if (!take_zone_tables(&content, 4)) return std::nullopt;  // For readers from before 2006.
    const auto tables = take_zone_tables(&content, 8);
    ZoneHistory history;
    if (!tables || !add_listed_period(&history, *tables, INT64_MIN, 0)) return std::nullopt;
    for (std::size_t at = 0; at < tables->type_indexes.size(); ++at) {
        const auto start = load_big_endian<std::int64_t>(&as_bytes(tables->starts)[8 * at]);
        const auto index = static_cast<std::uint8_t>(tables->type_indexes[at]);
        if (!add_listed_period(&history, *tables, start, index)) return std::nullopt;
    }
    if (content.size() < 2 || !content.ends_with('\n')) return std::nullopt;
    const bool has_summer_time = content.find(',') != std::string_view::npos;
    if (has_summer_time && !add_yearly_periods(&history, std::string(content))) return std::nullopt;
    return history;
}

}  // namespace pabal::columns
