#include "columns/exact_values.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <string>

#include "columns/json_cursor.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

constexpr std::size_t always_kept_digits = 15;
constexpr int most_decimals = 27;  // Five to this power has 63 bits.
constexpr auto powers_of_five = [] {
    std::array<std::uint64_t, most_decimals + 1> powers{1};
    for (std::size_t at = 1; at < powers.size(); ++at) powers[at] = 5 * powers[at - 1];
    return powers;
}();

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

// Returns true if the nearest real is less than half a unit of the last digit away from a number.
// It takes one division, but says false for numbers that do not fit into that.
bool is_close_to_real(std::string_view number) {
    std::uint64_t digits = 0;
    std::int64_t decimals = 0;
    bool is_fraction = false;
    std::size_t at = number.starts_with('-') ? 1 : 0;
    for (; at < number.size() && (number[at] | 32) != 'e'; ++at) {
        if (number[at] == '.') {
            is_fraction = true;
            continue;
        }
        if (digits >= 100'000'000'000'000'000) return false;
        digits = (digits * 10) + static_cast<std::uint64_t>(number[at] - '0');
        decimals += is_fraction;
    }
    const auto exponent = at < number.size() ? parse_integer(number.substr(at + 1)) : 0;
    if (!exponent || *exponent > decimals || *exponent < decimals - most_decimals) return false;
    if (digits < std::uint64_t{1} << 52) return true;
    // The number is digits / divisor times a power of two. With this shift, the quotient has the 53
    // bits of a real, and the remainder is the error of rounding.
    const std::uint64_t divisor = powers_of_five[static_cast<std::size_t>(decimals - *exponent)];
    int shift =
        52 + static_cast<int>(std::bit_width(divisor)) - static_cast<int>(std::bit_width(digits));
    if (shift < 0) return false;
    if (__uint128_t{digits} << shift < __uint128_t{divisor} << 52) ++shift;
    const auto rest = static_cast<std::uint64_t>((__uint128_t{digits} << shift) % divisor);
    return __uint128_t{std::min(rest, divisor - rest)} * 2 < __uint128_t{1} << shift;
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
    if (number.size() <= always_kept_digits || is_close_to_real(number)) return true;
    const double value = parse_real(number).value_or(0);
    if (prints_as(value, number)) return true;
    const std::string digits = significant_digits(number);
    std::string text(digits.size() + max_number_bytes, ' ');
    std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::scientific,
                  static_cast<int>(digits.size()) - 1);
    return significant_digits(text) == digits;
}

}  // namespace pabal::columns
