#include "columns/time_zone.h"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>
#include <string>

#include "columns/zone_file.h"

namespace pabal::columns {
namespace {

// Refuses paths, and names whose meaning differs between machines.
bool is_name_of_zone(std::string_view name) {
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '/' || c == '_' || c == '+' || c == '-';
    };
    return name[0] >= 'A' && name[0] <= 'Z' && std::ranges::all_of(name, is_allowed);
}

struct ZoneDatabase {
    ZoneDatabase() {
        const char* own = std::getenv("TZDIR");
        directories.emplace_back(own && *own ? own : "/usr/share/zoneinfo");
        loaded["UTC"] = std::make_shared<ZoneHistory>(ZoneHistory{{{INT64_MIN, 0, "UTC"}}});
    }

    std::vector<std::string> directories;
    std::mutex mutex;
    std::map<std::string, std::shared_ptr<const ZoneHistory>> loaded;
};

ZoneDatabase& zone_database() {
    static auto* database = new ZoneDatabase;  // Threads may outlive static objects.
    return *database;
}

std::shared_ptr<const ZoneHistory> load_zone(const std::string& name) {
    auto& [directories, mutex, loaded] = zone_database();
    const std::lock_guard lock(mutex);
    if (loaded.contains(name)) return loaded[name];
    for (const std::string& directory : directories) {
        std::ostringstream content;
        content << std::ifstream(directory + "/" + name, std::ios::binary).rdbuf();
        if (auto history = read_zone_file(content.str()))
            return loaded[name] = std::make_shared<ZoneHistory>(std::move(*history));
    }
    return nullptr;
}

// Returns the whole calendar cycles, in seconds, by which a time lies beyond a zone's periods.
std::int64_t cycles_beyond(const ZoneHistory& zone, std::int64_t seconds) {
    if (seconds < zone.repeats_from) return 0;
    return (seconds - zone.repeats_from) / seconds_per_calendar_cycle * seconds_per_calendar_cycle;
}

auto period_after(const ZoneHistory& zone, std::int64_t seconds) {
    const auto& periods = zone.periods;
    return std::ranges::upper_bound(periods.begin() + 1, periods.end(), seconds, {},
                                    &ZonePeriod::start);
}

const ZonePeriod& rule_at(const ZoneHistory& zone, std::int64_t timestamp) {
    const std::int64_t seconds = whole_units(timestamp, microseconds_per_second);
    return period_after(zone, seconds - cycles_beyond(zone, seconds))[-1];
}

}  // namespace

void TimeZone::also_search(const std::vector<std::string>& directories) {
    auto& known = zone_database().directories;
    known.insert(known.begin(), directories.begin(), directories.end());
}

Result<TimeZone> TimeZone::named(std::string_view name) {
    TimeZone found;
    if (name.empty()) return found;
    if (is_name_of_zone(name)) found.zone_ = load_zone(std::string(name));
    if (!found.zone_) {
        return Error{ErrorCode::invalid_request,
                     "unknown time zone '" + std::string(name) +
                         "': expected a name such as Europe/Berlin; if the system lacks tzdata, "
                         "run pip install tzdata"};
    }
    return found;
}

std::int64_t TimeZone::offset_at(std::int64_t timestamp) const {
    return is_utc() ? 0 : rule_at(*zone_, timestamp).offset * microseconds_per_second;
}

Reading TimeZone::reading_at(std::int64_t timestamp) const {
    const std::int64_t time = rest_of_unit(timestamp, microseconds_per_day) + offset_at(timestamp);
    return {whole_units(timestamp, microseconds_per_day) + whole_units(time, microseconds_per_day),
            rest_of_unit(time, microseconds_per_day)};
}

std::string_view TimeZone::abbreviation_at(std::int64_t timestamp) const {
    if (is_utc()) return "UTC";
    return rule_at(*zone_, timestamp).abbreviation;
}

TimeZone::Offsets TimeZone::offsets_of(Reading reading) const {
    if (is_utc()) return {};
    const std::int64_t seconds = reading.day * 86'400 + reading.time / microseconds_per_second;
    const std::int64_t cycles = cycles_beyond(*zone_, seconds), shown = seconds - cycles;
    const auto offsets = [&](std::int64_t before, std::int64_t after, std::int64_t change) {
        return Offsets{before * microseconds_per_second, after * microseconds_per_second,
                       __int128_t{change + cycles} * microseconds_per_second};
    };
    auto next = period_after(*zone_, shown - 86'400);  // No clock is a day ahead of UTC.
    for (; next != zone_->periods.end(); ++next) {
        const std::int64_t before = next[-1].offset, after = next->offset;
        if (shown < next->start + std::min(before, after)) break;
        if (shown < next->start + std::max(before, after))
            return offsets(before, after, next->start);
    }
    return offsets(next[-1].offset, next[-1].offset, shown - next[-1].offset);
}

TimeWriter::TimeWriter(const Type& type)
    : write_(type.form == Form::local ? write_local_timestamp : write_timestamp) {
    if (type.kind == Kind::date) write_ = write_date;
    if (type.kind == Kind::time) write_ = write_time;
    // In UTC, a timestamp of an unknown zone is still the same instant.
    if (const auto zone = TimeZone::named(type.zone); zone.ok()) zone_ = *zone;
}

char* TimeWriter::operator()(char* to, std::int64_t value) const {
    if (zone_.is_utc() || is_infinite(value)) return write_(to, value);
    const std::int64_t offset = zone_.offset_at(value);
    const auto reading = finite_timestamp(__int128_t{value} + offset);
    return reading ? write_offset(write_local_timestamp(to, *reading), offset) : write_(to, value);
}

}  // namespace pabal::columns
