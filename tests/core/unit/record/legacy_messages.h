// Builds messages of magic 0 and 1, also invalid ones. Real ones are in
// tests/system/upgrade/kafka_0_10.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "record/compression.h"
#include "record/record_batch.h"

namespace pabal::record {

struct LegacySpec {
    std::int8_t magic = 1;
    std::int64_t offset = 0;
    std::int64_t timestamp = 1000;
    std::uint8_t attributes = 0;
    std::optional<std::string> key = std::nullopt;
    std::optional<std::string> value = std::nullopt;
};

template <class Integer>
std::string big_endian_text(Integer value) {
    std::uint8_t bytes[sizeof value];
    store_big_endian(bytes, value);
    return std::string(as_text(bytes));
}

inline std::string legacy_message(const LegacySpec& spec) {
    const auto sized = [](const std::optional<std::string>& text) {
        return big_endian_text(text ? static_cast<std::int32_t>(text->size()) : -1) +
               text.value_or("");
    };
    std::string body{static_cast<char>(spec.magic), static_cast<char>(spec.attributes)};
    if (spec.magic > 0) body += big_endian_text(spec.timestamp);
    body += sized(spec.key) + sized(spec.value);
    BatchChecksum checksum(true);
    checksum.add(as_bytes(body));
    return big_endian_text(spec.offset) + sized(big_endian_text(checksum.value()) + body);
}

inline std::string legacy_wrapper(LegacySpec spec, const std::string& messages,
                                  Compression codec = Compression::gzip) {
    std::vector<std::uint8_t> compressed;
    Codecs().compress(codec, default_compression_level, as_bytes(messages), compressed);
    spec.attributes |= static_cast<std::uint8_t>(codec);
    spec.value = as_text(compressed);
    return legacy_message(spec);
}

// Returns a wrapper of the offsets from `first` to `last`, which are also their records' keys.
inline std::string legacy_range(std::int8_t magic, std::int64_t first, std::int64_t last) {
    std::string messages;
    for (std::int64_t offset = first; offset <= last; ++offset) {
        messages += legacy_message({.magic = magic,
                                    .offset = magic == 0 ? offset : offset - first,
                                    .key = std::to_string(offset),
                                    .value = "value"});
    }
    return legacy_wrapper({.magic = magic, .offset = last}, messages);
}

}  // namespace pabal::record
