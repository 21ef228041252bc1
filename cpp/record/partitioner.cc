#include "record/partitioner.h"

#include <zlib.h>

#include "record/key_hash.h"

namespace pabal::record {
namespace {

// FNV-1a as a signed number without its sign, which is how librdkafka and Sarama use it.
std::uint32_t absolute_fnv1a(ByteView key) {
    std::uint32_t hash = 0x811c9dc5;
    for (const std::uint8_t byte : key) hash = (hash ^ byte) * 0x01000193;
    return hash >> 31 != 0 ? 0 - hash : hash;
}

}  // namespace

std::uint32_t murmur2(ByteView key) {
    constexpr std::uint32_t seed = 0x9747b28c;
    constexpr std::uint32_t multiplier = 0x5bd1e995;
    constexpr int shift = 24;

    const std::size_t words = key.size() / 4;
    std::uint32_t hash = seed ^ static_cast<std::uint32_t>(key.size());
    for (std::size_t word = 0; word < words; ++word) {
        std::uint32_t k = 0;
        for (std::size_t byte = 4; byte-- > 0;) k = (k << 8) | key[word * 4 + byte];
        k *= multiplier;
        k ^= k >> shift;
        k *= multiplier;
        hash = (hash * multiplier) ^ k;
    }
    const ByteView rest = key.subspan(words * 4);
    if (!rest.empty()) {
        for (std::size_t byte = rest.size(); byte-- > 0;) {
            hash ^= static_cast<std::uint32_t>(rest[byte]) << (8 * byte);
        }
        hash *= multiplier;
    }
    hash ^= hash >> 13;
    hash *= multiplier;
    hash ^= hash >> 15;
    return hash;
}

std::optional<std::uint32_t> key_hash(KeyPartitioner partitioner, std::optional<ByteView> key) {
    const ByteView bytes = key.value_or(ByteView());
    switch (partitioner) {
        case KeyPartitioner::murmur2_random:
            if (!key) break;
            [[fallthrough]];
        case KeyPartitioner::murmur2: return murmur2(bytes) & 0x7fffffff;
        case KeyPartitioner::consistent_random:
            if (bytes.empty()) break;
            [[fallthrough]];
        case KeyPartitioner::consistent:
            return static_cast<std::uint32_t>(crc32_z(0, bytes.data(), bytes.size()));
        case KeyPartitioner::fnv1a_random:
            if (!key) break;
            [[fallthrough]];
        case KeyPartitioner::fnv1a: return absolute_fnv1a(bytes);
        case KeyPartitioner::random: break;
    }
    return std::nullopt;
}

std::optional<PartitionIndex> partition_for_key(KeyPartitioner partitioner,
                                                std::optional<ByteView> key,
                                                std::int32_t partitions) {
    const auto hash = key_hash(partitioner, key);
    if (!hash) return std::nullopt;
    return PartitionIndex(
        static_cast<std::int32_t>(*hash % static_cast<std::uint32_t>(partitions)));
}

}  // namespace pabal::record
