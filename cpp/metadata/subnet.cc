#include "metadata/subnet.h"

#include <algorithm>
#include <charconv>

#include "metadata/ip_address.h"

namespace pabal::metadata {

std::optional<Subnet> Subnet::parse(std::string_view text) {
    const std::size_t slash = text.find('/');
    if (slash == text.npos) return std::nullopt;
    // Kafka refuses an IPv4 subnet in the notation of IPv6, such as ::ffff:127.0.0.0/104.
    if (text.find(':') != text.npos && text.find('.') != text.npos) return std::nullopt;
    Subnet subnet{parse_ip_address(text.substr(0, slash))};
    const char* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data() + slash + 1, end, subnet.prefix_bits);
    if (error != std::errc() || rest != end || subnet.address.empty() ||
        subnet.prefix_bits > 8 * subnet.address.size())
        return std::nullopt;
    return subnet;
}

bool Subnet::contains(std::span<const std::uint8_t> other) const {
    const std::size_t whole = prefix_bits / 8, rest = prefix_bits % 8;
    return other.size() == address.size() &&
           std::equal(other.data(), other.data() + whole, address.data()) &&
           (rest == 0 || (address[whole] ^ other[whole]) >> (8 - rest) == 0);
}

}  // namespace pabal::metadata
