// A range of IP addresses, which an ACL can have as its host (KIP-1276).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace pabal::metadata {

struct Subnet {
    std::vector<std::uint8_t> address;
    std::size_t prefix_bits = 0;

    // Parses CIDR notation, such as "10.0.0.0/8".
    static std::optional<Subnet> parse(std::string_view text);
    bool contains(std::span<const std::uint8_t> other) const;
};

}  // namespace pabal::metadata
