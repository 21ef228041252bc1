#include "base/base64.h"

#include <openssl/evp.h>

#include <array>
#include <cstdint>

namespace pabal {
namespace {

constexpr std::string_view base64_alphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

// The six bits of each character, or -1.
constexpr auto base64_values = [] {
    std::array<std::int8_t, 256> values{};
    values.fill(-1);
    for (std::int8_t i = 0; i < 64; ++i) values[base64_alphabet[i]] = i;
    values['-'] = values['+'];
    values['_'] = values['/'];
    return values;
}();

}  // namespace

char* write_base64(char* to, std::string_view bytes) {
    return to + EVP_EncodeBlock(reinterpret_cast<unsigned char*>(to),
                                reinterpret_cast<const unsigned char*>(bytes.data()),
                                static_cast<int>(bytes.size()));
}

// OpenSSL's decoder accepts `=` anywhere, requires the padding, and lacks the alphabet for URLs.
std::optional<std::string_view> parse_base64(std::string_view text, char* to) {
    if (text.size() % 4 == 0) text.remove_suffix(text.ends_with("==") ? 2 : text.ends_with('='));
    if (text.size() % 4 == 1) return std::nullopt;
    char* const bytes = to;
    std::uint32_t bits = 0;
    int bit_count = 0;
    for (const char c : text) {
        const int value = base64_values[static_cast<std::uint8_t>(c)];
        if (value < 0) return std::nullopt;
        bits = bits << 6 | static_cast<std::uint32_t>(value);
        bit_count += 6;
        if (bit_count >= 8) *to++ = static_cast<char>(bits >> (bit_count -= 8));
    }
    return std::string_view(bytes, to);
}

std::string to_base64(std::string_view bytes) {
    std::string text(base64_bytes(bytes.size()), '\0');
    write_base64(text.data(), bytes);
    return text;
}

std::string to_base64_url(std::string_view bytes) {
    std::string text = to_base64(bytes);
    for (char& c : text) c = c == '+' ? '-' : c == '/' ? '_' : c;
    std::erase(text, '=');
    return text;
}

std::optional<std::string> from_base64(std::string_view text) {
    std::string bytes(text.size() * 3 / 4, '\0');
    const auto parsed = parse_base64(text, bytes.data());
    if (!parsed) return std::nullopt;
    bytes.resize(parsed->size());
    return bytes;
}

}  // namespace pabal
