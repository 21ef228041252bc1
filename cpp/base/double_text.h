// Reads a double from a text in the notation of std::from_chars, whatever the locale. Apple's C++
// library has that function for doubles only from macOS 26 on.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace pabal {

// The slower twin of `parse_double`, which needs only the C library.
std::optional<double> parse_double_with_strtod(std::string_view text);

// Returns nothing unless the whole text is a number within the range of doubles.
inline std::optional<double> parse_double(std::string_view text) {
#ifdef __cpp_lib_to_chars
    double value = 0;
    const char* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data(), end, value);
    if (error != std::errc() || rest != end) return std::nullopt;
    return value;
#else
    return parse_double_with_strtod(text);
#endif
}

}  // namespace pabal
