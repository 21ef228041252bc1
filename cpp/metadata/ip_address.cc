#include "metadata/ip_address.h"

#include <arpa/inet.h>

#include <cctype>

namespace pabal::metadata {
namespace {

constexpr std::size_t ipv4_bytes = 4;
constexpr std::size_t ipv6_bytes = 16;

// Java reads 010.0.0.1 as 10.0.0.1, so ACLs and quotas may be stored like that.
std::string without_leading_zeros(std::string_view text) {
    std::string kept;
    for (const char next : text) {
        const bool follows_zero = kept == "0" || kept.ends_with(".0");
        if (follows_zero && std::isdigit(static_cast<unsigned char>(next))) kept.pop_back();
        kept += next;
    }
    return kept;
}

}  // namespace

std::vector<std::uint8_t> parse_ip_address(std::string_view text) {
    if (text.find('\0') != text.npos) return {};
    const int family = text.find(':') == text.npos ? AF_INET : AF_INET6;
    std::vector<std::uint8_t> bytes(family == AF_INET ? ipv4_bytes : ipv6_bytes);
    if (inet_pton(family, without_leading_zeros(text).c_str(), bytes.data()) != 1) return {};
    return bytes;
}

std::string ip_address_text(std::span<const std::uint8_t> bytes) {
    if (bytes.size() != ipv4_bytes && bytes.size() != ipv6_bytes) return "";
    char text[INET6_ADDRSTRLEN] = {};
    inet_ntop(bytes.size() == ipv4_bytes ? AF_INET : AF_INET6, bytes.data(), text, sizeof text);
    return text;
}

}  // namespace pabal::metadata
