#include "columns/kernels/time_format.h"

#include <algorithm>
#include <utility>

#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

constexpr std::pair<std::string_view, std::string_view> time_directives[] = {
    {"%Y", "%Y"}, {"%y", "%y"},  {"%m", "%m"}, {"%b", "%b"},       {"%B", "%B"},
    {"%d", "%d"}, {"%H", "%H"},  {"%M", "%M"}, {"%S", "%S"},       {"%.f", "%f"},
    {"%z", "%z"}, {"%:z", "%z"}, {"%%", "%%"}, {"%F", "%Y-%m-%d"}, {"%T", "%H:%M:%S"}};
constexpr std::string_view month_names[] = {"january",   "february", "march",    "april",
                                            "may",       "june",     "july",     "august",
                                            "september", "october",  "november", "december"};

// Collects the fields of a timestamp while it reads a text from left to right.
class FormattedTime {
public:
    explicit FormattedTime(std::string_view text) : rest_(text) {}

    bool skip(char c) {
        if (!rest_.starts_with(c)) return false;
        rest_.remove_prefix(1);
        return true;
    }

    bool read(char directive) {
        switch (directive) {
            case 'Y': return read_number(4, 0, 9999, &date_.year);
            case 'y': return read_short_year();
            case 'm': return read_number(2, 1, 12, &date_.month);
            case 'b': return read_month_name(3);
            case 'B': return read_month_name(std::string_view::npos);
            case 'd': return read_number(2, 1, 31, &date_.day);
            case 'H': return read_number(2, 0, 23, &hour_);
            case 'M': return read_number(2, 0, 59, &minute_);
            case 'S': return read_number(2, 0, 60, &second_);
            case 'f': return !skip('.') || read_fraction();
            case 'z': return skip('Z') || read_offset();
            default: return skip(directive);
        }
    }

    std::optional<std::int64_t> finish() const {
        const std::int64_t days = days_since_1970(date_);
        if (!rest_.empty() || date_of_day(days).day != date_.day) return std::nullopt;
        const std::int64_t seconds = (hour_ * 60 + minute_ - offset_minutes_) * 60 + second_;
        return days * microseconds_per_day + seconds * microseconds_per_second + microsecond_;
    }

private:
    bool has_digit() const { return !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9'; }

    bool read_number(int most_digits, int least, int greatest, int* value) {
        if (!has_digit()) return false;
        for (*value = 0; most_digits > 0 && has_digit(); --most_digits, rest_.remove_prefix(1))
            *value = *value * 10 + (rest_[0] - '0');
        return *value >= least && *value <= greatest;
    }

    bool read_short_year() {
        if (!read_number(2, 0, 99, &date_.year)) return false;
        date_.year += date_.year < 70 ? 2000 : 1900;
        return true;
    }

    bool read_month_name(std::size_t size) {
        const auto same_letter = [](char lower, char any) { return lower == (any | 0x20); };
        for (date_.month = 1; date_.month <= 12; ++date_.month) {
            const std::string_view name = month_names[date_.month - 1].substr(0, size);
            if (!std::ranges::equal(name, rest_.substr(0, name.size()), same_letter)) continue;
            rest_.remove_prefix(name.size());
            return true;
        }
        return false;
    }

    bool read_fraction() {
        if (!has_digit()) return false;
        microsecond_ = 0;
        for (int unit = 100'000; has_digit(); unit /= 10, rest_.remove_prefix(1))
            microsecond_ += unit * (rest_[0] - '0');
        return true;
    }

    bool read_offset() {
        const int sign = skip('+') ? 1 : skip('-') ? -1 : 0;
        int hours = 0, minutes = 0;
        if (sign == 0 || !read_number(2, 0, 23, &hours)) return false;
        skip(':');
        if (!read_number(2, 0, 59, &minutes)) return false;
        offset_minutes_ = sign * (hours * 60 + minutes);
        return true;
    }

    std::string_view rest_;
    Date date_;
    int hour_ = 0, minute_ = 0, second_ = 0, microsecond_ = 0, offset_minutes_ = 0;
};

}  // namespace

Result<TimeFormat> TimeFormat::of(std::string_view format) {
    TimeFormat checked;
    while (!format.empty()) {
        const auto* found = std::ranges::find_if(
            time_directives, [&](const auto& entry) { return format.starts_with(entry.first); });
        if (found != std::end(time_directives)) {
            checked.format_ += found->second;
            format.remove_prefix(found->first.size());
        } else if (format[0] != '%') {
            checked.format_ += format[0];
            format.remove_prefix(1);
        } else {
            return Error{ErrorCode::invalid_request,
                         "the format may only contain %Y %y %m %b %B %d %H %M %S %.f %z %F %T %%"};
        }
    }
    return checked;
}

std::optional<std::int64_t> TimeFormat::parse(std::string_view text) const {
    FormattedTime time(text);
    for (std::size_t i = 0; i < format_.size(); ++i) {
        if (!(format_[i] == '%' ? time.read(format_[++i]) : time.skip(format_[i])))
            return std::nullopt;
    }
    return time.finish();
}

}  // namespace pabal::columns
