#include "io/network.h"

#include <cerrno>
#include <charconv>

namespace pabal::io {

std::string text(const Address& address) {
    const bool is_ipv6 = address.host.find(':') != std::string::npos;
    return (is_ipv6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

std::optional<Address> parse_address(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    if (colon == text.npos) return std::nullopt;
    Address address;
    const char* const end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data() + colon + 1, end, address.port);
    if (error != std::errc() || rest != end) return std::nullopt;
    std::string_view host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    address.host = host;
    return address;
}

Task<IoResult<TlsPeer>> Stream::start_tls(TlsOptions, Instant) {
    co_return IoError{EPROTO, "this network has no TLS"};
}

Task<IoStatus> Network::call_library(std::function<void()>, Instant) {
    co_return IoError{ENOTSUP, "this network cannot be used by libraries"};
}

}  // namespace pabal::io
