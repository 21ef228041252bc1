// Base64 (RFC 4648), the form that bytes have in JSON.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "columns/arena.h"

namespace pabal::columns {

constexpr std::size_t base64_bytes(std::size_t size) {
    return (size + 2) / 3 * 4;
}

// Writes `base64_bytes(bytes.size())` characters, and returns the position after them.
char* write_base64(char* to, std::string_view bytes);
// Accepts the standard alphabet and the one for URLs, with or without padding.
std::optional<std::string_view> parse_base64(std::string_view text, Arena* arena);

}  // namespace pabal::columns
