#include "columns/exact_values.h"

#include <charconv>
#include <cmath>
#include <string>

#include "columns/json_cursor.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

constexpr std::size_t always_kept_digits = 15;

// Returns the digits of a number from the first to the last that is not zero.
std::string significant_digits(std::string_view number) {
    std::string digits;
    for (const char c : number) {
        if (c == 'e' || c == 'E') break;
        if (c >= (digits.empty() ? '1' : '0') && c <= '9') digits += c;
    }
    digits.erase(digits.find_last_not_of('0') + 1);
    return digits;
}

template <class Real>
bool prints_as(Real value, std::string_view number) {
    char text[max_number_bytes];
    const char* end = std::to_chars(text, std::end(text), value, std::chars_format::scientific).ptr;
    return significant_digits({text, end}) == significant_digits(number);
}

bool is_exact_real(std::string_view number, double value, Form form) {
    if (form == Form::float32) {
        const auto narrow = static_cast<float>(value);
        if (static_cast<double>(narrow) != value) return prints_as(narrow, number);
    }
    return (number.size() <= always_kept_digits && std::isnormal(value)) || is_kept_by_real(number);
}

// Returns false for a leap second, and for a fraction of a microsecond.
bool has_exact_seconds(std::string_view time) {
    const std::size_t colon = time.find(':');
    if (colon != time.npos && time.size() > colon + 3 && time.substr(colon + 3).starts_with(":60"))
        return false;
    std::size_t at = 0;
    while (at < time.size() && time[at] != '.' && time[at] != ',') ++at;
    for (int place = 1; ++at < time.size() && time[at] >= '0' && time[at] <= '9'; ++place) {
        if (place > 6 && time[at] != '0') return false;
    }
    return true;
}

std::string_view without_white_space(std::string_view json, Arena* arena) {
    char* const text = arena->allocate(json.size());
    char* to = text;
    bool is_in_string = false;
    for (std::size_t at = 0; at < json.size(); ++at) {
        const char c = json[at];
        if (is_in_string || static_cast<unsigned char>(c) > ' ') *to++ = c;
        if (c == '"') is_in_string = !is_in_string;
        if (c == '\\') *to++ = json[++at];
    }
    return {text, to};
}

}  // namespace

bool keep_exactly(std::string_view json, const Type& type, Column* column, Arena* arena) {
    const bool is_string = json.starts_with('"');
    const auto text = [&] {
        const std::string_view content = json.substr(1, json.size() - 2);
        return JsonString{content, content.find('\\') != content.npos}.text(arena);
    };
    switch (type.kind) {
        case Kind::real: return is_string || is_exact_real(json, column->reals.back(), type.form);
        case Kind::decimal: return !is_string || is_json(text());  // "00501" is no number.
        case Kind::bytes: return text().size() % 4 == 0;
        case Kind::duration:
            if (!is_string) return parse_scaled(json, 6).value_or(Scaled{}).is_exact;
            [[fallthrough]];
        case Kind::date:
        case Kind::time:
        case Kind::timestamp:
            return is_string && !is_infinite(column->integers.back()) && has_exact_seconds(text());
        case Kind::json:
            if (!is_string) column->texts.back() = without_white_space(json, arena);
            if (is_string && type.form == Form::untyped) column->texts.back() = text();
            return true;
        default: return true;
    }
}

bool is_kept_by_real(std::string_view number) {
    if (number.size() <= always_kept_digits) return true;
    const double value = parse_real(number).value_or(0);
    char shortest[max_number_bytes];
    if (number == std::string_view(shortest, write_real(shortest, value))) return true;
    if (prints_as(value, number)) return true;
    const std::string digits = significant_digits(number);
    std::string text(digits.size() + max_number_bytes, ' ');
    std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::scientific,
                  static_cast<int>(digits.size()) - 1);
    return significant_digits(text) == digits;
}

}  // namespace pabal::columns
