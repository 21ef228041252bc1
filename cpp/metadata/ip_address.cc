#include "metadata/ip_address.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace pabal::metadata {
namespace {

constexpr std::size_t ipv4_bytes = 4;
constexpr std::size_t ipv6_bytes = 16;

// Appends decimal bytes that are separated by '.', or hexadecimal pairs separated by ':'.
bool append_address_parts(std::string_view text, char separator, std::vector<std::uint8_t>* bytes) {
    const bool pairs = separator == ':';
    const char* const end = text.data() + text.size();
    for (const char* next = text.data(); next != end;) {
        if (next != text.data() && *next++ != separator) return false;
        std::uint16_t value = 0;
        const auto parsed = std::from_chars(next, end, value, pairs ? 16 : 10);
        if (parsed.ec != std::errc() || (!pairs && value > UINT8_MAX)) return false;
        if (pairs) bytes->push_back(static_cast<std::uint8_t>(value >> 8));
        bytes->push_back(static_cast<std::uint8_t>(value));
        next = parsed.ptr;
    }
    return true;
}

}  // namespace

std::vector<std::uint8_t> parse_ip_address(std::string_view text) {
    const bool is_ipv6 = text.find(':') != std::string_view::npos;
    const std::size_t gap = text.find("::");
    std::vector<std::uint8_t> bytes, tail;
    if (!append_address_parts(text.substr(0, gap), is_ipv6 ? ':' : '.', &bytes)) return {};
    if (gap != std::string_view::npos) {
        if (!append_address_parts(text.substr(gap + 2), ':', &tail)) return {};
        if (bytes.size() + tail.size() >= ipv6_bytes) return {};
        bytes.resize(ipv6_bytes);
        std::copy(tail.rbegin(), tail.rend(), bytes.rbegin());
    }
    if (bytes.size() != (is_ipv6 ? ipv6_bytes : ipv4_bytes)) return {};
    return bytes;
}

std::string ip_address_text(std::span<const std::uint8_t> bytes) {
    if (bytes.size() == ipv4_bytes)
        return fmt::format("{}.{}.{}.{}", bytes[0], bytes[1], bytes[2], bytes[3]);
    if (bytes.size() != ipv6_bytes) return "";
    std::string text = ":";
    for (std::size_t i = 0; i < ipv6_bytes; i += 2)
        text += fmt::format("{:x}:", bytes[i] << 8 | bytes[i + 1]);
    // The first of the longest runs of two or more zeros is left out.
    for (std::string_view run = ":0:0:0:0:0:0:0:0:"; run != ":0:"; run.remove_suffix(2)) {
        const std::size_t start = text.find(run);
        if (start == std::string::npos) continue;
        text.erase(start + 1, run.size() - 2);
        break;
    }
    if (!text.ends_with("::")) text.pop_back();
    return text.starts_with("::") ? text : text.substr(1);
}

}  // namespace pabal::metadata
