// Base64 (RFC 4648): the text form of UUIDs, of bytes in JSON, and of keys and proofs in a login.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace pabal {

std::string to_base64(std::string_view bytes);
// Uses the alphabet for URLs, without padding.
std::string to_base64_url(std::string_view bytes);
// Accepts both alphabets, with or without padding.
std::optional<std::string> from_base64(std::string_view text);

// The same conversions into the caller's memory.

constexpr std::size_t base64_bytes(std::size_t size) {
    return (size + 2) / 3 * 4;
}
// Writes `base64_bytes(bytes.size())` characters and a zero byte. Returns the position of the zero.
char* write_base64(char* to, std::string_view bytes);
// Returns the bytes that it wrote to `to`, which has room for three quarters of `text`.
std::optional<std::string_view> parse_base64(std::string_view text, char* to);

}  // namespace pabal
