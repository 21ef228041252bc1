#include "metadata/share_settings.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "base/double_text.h"

namespace pabal::metadata {

std::optional<Duration> parse_start_age(std::string_view value) {
    constexpr std::string_view prefix = "by_duration:";
    if (!value.starts_with(prefix)) return std::nullopt;
    std::string upper(value.substr(prefix.size()));
    for (char& each : upper) each = static_cast<char>(std::toupper(each & 0xFF));
    std::string_view rest = upper;
    const auto skip = [&](char letter) {
        const bool found = rest.starts_with(letter);
        if (found) rest.remove_prefix(1);
        return found;
    };
    double seconds = 0;
    // Adds the next number if it has this unit.
    const auto take = [&](char unit, double unit_seconds) {
        const std::size_t size = rest.find_first_not_of(unit == 'S' ? "0123456789." : "0123456789");
        if (size == std::string_view::npos || rest[size] != unit) return false;
        const auto count = parse_double(rest.substr(0, size));
        if (!count) return false;
        seconds += *count * unit_seconds;
        rest.remove_prefix(size + 1);
        return true;
    };
    if (!skip('P')) return std::nullopt;
    bool is_valid = take('D', 86'400);
    if (skip('T')) {
        is_valid = take('H', 3'600);
        is_valid |= take('M', 60);
        is_valid |= take('S', 1);
    }
    if (!is_valid || !rest.empty()) return std::nullopt;
    constexpr double century_seconds = 100 * 365 * 86'400.0;  // Older than any record.
    return Duration::milliseconds(
        static_cast<std::int64_t>(std::min(seconds, century_seconds) * 1000));
}

Status validate_share_setting(std::string_view name, std::string_view value) {
    const auto invalid = [&](const char* why) {
        return Error{ErrorCode::invalid_config, "Invalid value '" + std::string(value) + "' for " +
                                                    std::string(name) + ": " + why};
    };
    if (name == "share.auto.offset.reset" && value != "earliest" && value != "latest" &&
        !parse_start_age(value))
        return invalid("expected earliest, latest, or a duration such as by_duration:PT1H.");
    if (name == "errors.deadletterqueue.topic.name" && value.starts_with("__"))
        return invalid("names that start with __ are for the brokers' own topics.");
    return Status();
}

}  // namespace pabal::metadata
