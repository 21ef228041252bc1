// Functions for reading log files outside of a broker: the checksum of a batch and its decompressed
// records. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/exported.h"
#include "base/result.h"

namespace pabal::embedded {

// Returns the CRC-32C of `bytes`, continued from that of the bytes before them.
PABAL_EXPORTED std::uint32_t batch_checksum(ByteView bytes, std::uint32_t before);

// Decompresses `input` with the codec of this number in the attributes of any format. Errors:
// CORRUPT_MESSAGE for an unknown codec, INVALID_RECORD for damaged input, MESSAGE_TOO_LARGE for
// more than `limit` bytes.
PABAL_EXPORTED Result<Bytes> inflate(int codec, ByteView input, std::size_t limit);

}  // namespace pabal::embedded
