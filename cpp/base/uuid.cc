#include "base/uuid.h"

#include "base/base64.h"
#include "base/prng.h"

namespace pabal {

std::string Uuid::text() const {
    return to_base64_url({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

std::optional<Uuid> Uuid::parse(std::string_view text) {
    constexpr std::size_t text_length = 22;
    if (text.size() != text_length || text.find_first_of("+/") != text.npos) return std::nullopt;
    Uuid uuid;
    if (!parse_base64(text, reinterpret_cast<char*>(uuid.bytes.data()))) return std::nullopt;
    return uuid;
}

Uuid Uuid::random(Prng& random) {
    for (;;) {
        Uuid uuid;
        for (std::size_t half = 0; half < 2; ++half) {
            const std::uint64_t value = random.next();
            std::memcpy(uuid.bytes.data() + half * 8, &value, sizeof value);
        }
        uuid.bytes[6] = static_cast<std::uint8_t>((uuid.bytes[6] & 0x0F) | 0x40);
        uuid.bytes[8] = static_cast<std::uint8_t>((uuid.bytes[8] & 0x3F) | 0x80);
        if (uuid.text().front() != '-') return uuid;
    }
}

}  // namespace pabal
