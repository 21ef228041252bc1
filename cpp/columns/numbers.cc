#include "columns/numbers.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "base/double_text.h"

namespace pabal::columns {
namespace {

std::string_view without_plus_sign(std::string_view text) {
    if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
    return text;
}

template <class Number>
std::optional<Number> parse_number(std::string_view text) {
    text = without_plus_sign(text);
    Number value{};
    const char* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, value);
    if (error != std::errc() || rest != end) return std::nullopt;
    return value;
}

}  // namespace

std::optional<std::int64_t> parse_integer(std::string_view text) {
    return parse_number<std::int64_t>(text);
}

std::optional<double> parse_real(std::string_view text) {
    return parse_double(without_plus_sign(text));
}

std::optional<Scaled> parse_scaled(std::string_view text, int decimals) {
    const bool is_negative = text.starts_with('-');
    if (is_negative || text.starts_with('+')) text.remove_prefix(1);
    std::int64_t exponent = 0;
    const auto mark =
        std::find_if(text.begin(), text.end(), [](char c) { return (c | 32) == 'e'; });
    if (mark != text.end()) {
        const auto parsed = parse_number<std::int32_t>({mark + 1, text.end()});
        if (!parsed) return std::nullopt;
        exponent = *parsed;
        text = {text.begin(), mark};
    }
    if (text.empty() || text == ".") return std::nullopt;

    const std::size_t point = std::min(text.find('.'), text.size());
    // The number of digits that are still to come before the point of the result.
    std::int64_t whole_count = static_cast<std::int64_t>(point) + exponent + decimals;
    const std::uint64_t limit = std::uint64_t{INT64_MAX} + is_negative;
    std::uint64_t magnitude = 0;
    bool is_exact = true;
    for (std::size_t i = 0; i < text.size() || (whole_count > 0 && magnitude != 0); ++i) {
        if (i == point) continue;
        const unsigned digit = i < text.size() ? static_cast<unsigned>(text[i] - '0') : 0;
        if (digit > 9) return std::nullopt;
        if (whole_count > 0) {
            if (magnitude > limit / 10) return std::nullopt;
            magnitude = magnitude * 10 + digit;
        } else {
            magnitude += whole_count == 0 && digit >= 5;
            is_exact = is_exact && digit == 0;
        }
        --whole_count;
    }
    if (magnitude > limit) return std::nullopt;
    return Scaled{static_cast<std::int64_t>(is_negative ? 0 - magnitude : magnitude), is_exact};
}

char* write_integer(char* to, std::int64_t value) {
    return std::to_chars(to, to + max_number_bytes, value).ptr;
}

char* write_millionths(char* to, std::int64_t value) {
    const std::int64_t whole = value / 1'000'000;
    to = value < 0 && whole == 0 ? std::copy_n("-0", 2, to) : write_integer(to, whole);
    *to++ = '.';
    auto rest = static_cast<std::uint32_t>(std::abs(value % 1'000'000));
    do {
        *to++ = static_cast<char>('0' + rest / 100'000);
        rest = rest % 100'000 * 10;
    } while (rest != 0);
    return to;
}

char* write_real(char* to, double value) {
    if (std::isnan(value)) return std::copy_n("NaN", 3, to);
    // Python changes to an exponent at the same magnitudes.
    const double magnitude = std::abs(value);
    if (magnitude >= 1e16 || (magnitude < 1e-4 && magnitude != 0))
        return std::to_chars(to, to + max_number_bytes, value, std::chars_format::scientific).ptr;
    // Most reals have few decimals. No two numbers of at most 15 digits read as the same real, so
    // such a number is the shortest text.
    if (magnitude > 0 && magnitude < 1e9) {
        const auto millionths = static_cast<std::int64_t>(magnitude * 1e6 + 0.5);
        if (static_cast<double>(millionths) / 1e6 == magnitude)
            return write_millionths(to, value < 0 ? -millionths : millionths);
    }
    char* end = std::to_chars(to, to + max_number_bytes, value, std::chars_format::fixed).ptr;
    return std::find(to, end, '.') == end ? std::copy_n(".0", 2, end) : end;
}

}  // namespace pabal::columns
