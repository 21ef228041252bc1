// Java's view of text: Kafka hashes and counts the UTF-16 code units of names.
#pragma once

#include <utf8proc.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace pabal {

// Calls `take` with each UTF-16 code unit of UTF-8 text. Characters beyond the basic plane have
// two.
template <class Take>
void each_utf16_unit(std::string_view text, Take take) {
    while (!text.empty()) {
        utf8proc_int32_t code = 0;
        const auto length = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                             std::ssize(text), &code);
        text.remove_prefix(std::max<utf8proc_ssize_t>(length, 1));
        if (code >= 0x10000) {
            take(static_cast<std::uint16_t>(0xD800 + ((code - 0x10000) >> 10)));
            take(static_cast<std::uint16_t>(0xDC00 + ((code - 0x10000) & 0x3FF)));
        } else {
            take(static_cast<std::uint16_t>(code));
        }
    }
}

}  // namespace pabal
