// The characters of texts, which must be valid UTF-8.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace pabal::columns {

inline bool starts_character(char byte) {
    return (byte & 0xC0) != 0x80;
}

inline bool is_ascii(std::string_view text) {
    char all_bits = 0;
    for (const char byte : text) all_bits |= byte;
    return (all_bits & 0x80) == 0;
}

inline std::size_t character_count(std::string_view text) {
    return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), starts_character));
}

// Return the position of the neighbour of the character at `position`, which must exist.
inline std::size_t next_character(std::string_view text, std::size_t position) {
    do ++position;
    while (position < text.size() && !starts_character(text[position]));
    return position;
}
inline std::size_t previous_character(std::string_view text, std::size_t position) {
    do --position;
    while (position > 0 && !starts_character(text[position]));
    return position;
}

// Takes one character.
bool is_white_space(std::string_view character);

// Apply Unicode's full case mappings, which can change the length: "ß" becomes "SS".
void append_lowercase(std::string_view text, std::string* out);
void append_uppercase(std::string_view text, std::string* out);

}  // namespace pabal::columns
