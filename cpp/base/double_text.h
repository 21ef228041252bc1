// Reads a double from a text in the notation of std::from_chars, whatever the locale.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace pabal {

// Returns nothing unless the whole text is a number within the range of doubles.
inline std::optional<double> parse_double(std::string_view text) {
    double value = 0;
    const char* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, value);
    if (error != std::errc() || rest != end) return std::nullopt;
    return value;
}

}  // namespace pabal
