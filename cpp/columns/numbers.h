// Numbers as decimal text, whatever the locale. Parsers take a whole text, without white space.
// Writers take a position with room for `max_number_bytes`, and return the position after the text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace pabal::columns {

inline constexpr std::size_t max_number_bytes = 32;

// Accepts digits with an optional sign.
std::optional<std::int64_t> parse_integer(std::string_view text);
// Also accepts a fraction, an exponent, and "nan", "inf" and "infinity" in any case.
std::optional<double> parse_real(std::string_view text);

struct Scaled {
    std::int64_t value = 0;
    bool is_exact = true;  // False if `value` was rounded to the nearest integer.
};
// Returns a number, which may have a fraction and an exponent, times 10 to the power of `decimals`.
// No digit is lost on the way, as it would be in a real.
std::optional<Scaled> parse_scaled(std::string_view text, int decimals);

char* write_integer(char* to, std::int64_t value);
// Writes `value` / 10^6 exactly, with at least one decimal.
char* write_millionths(char* to, std::int64_t value);
// Writes the shortest text that reads back as the same real, and never as an integer: "3.0",
// "1e+16", "NaN", "inf" or "-inf".
char* write_real(char* to, double value);

}  // namespace pabal::columns
