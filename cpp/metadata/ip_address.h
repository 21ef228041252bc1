// Converts IP addresses between their text and their 4 or 16 bytes, without asking a resolver.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::metadata {

// Returns no bytes if `text` is not an IP address.
std::vector<std::uint8_t> parse_ip_address(std::string_view text);
// Returns the form in which the network port names peers (RFC 5952), or "" for a wrong size.
std::string ip_address_text(std::span<const std::uint8_t> bytes);

}  // namespace pabal::metadata
