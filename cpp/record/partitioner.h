// The partition of a record with a key. The hash is Kafka's murmur2, so pabal and the Java client
// choose the same partition.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/exported.h"
#include "base/ids.h"

namespace pabal::record {

// Kafka's variant of the 32-bit MurmurHash2, with Kafka's seed.
PABAL_EXPORTED std::uint32_t murmur2(ByteView key);

// Returns the partition of `key`. `partitions` must be positive.
inline PartitionIndex partition_for_key(ByteView key, std::int32_t partitions) {
    const auto hash = static_cast<std::int32_t>(murmur2(key) & 0x7fffffff);
    return PartitionIndex(hash % partitions);
}

}  // namespace pabal::record
