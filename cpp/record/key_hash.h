// The hash that a partitioner gives a key. The key's partition is this hash modulo the number of
// partitions, so one hash serves every number.
#pragma once

#include <cstdint>
#include <optional>

#include "record/partitioner.h"

namespace pabal::record {

// Returns nothing if the key does not decide the partition.
PABAL_EXPORTED std::optional<std::uint32_t> key_hash(KeyPartitioner partitioner,
                                                     std::optional<ByteView> key);

}  // namespace pabal::record
