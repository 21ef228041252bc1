#include "embedded/batch_codecs.h"

#include "base/crc32c.h"
#include "record/compression.h"

namespace pabal::embedded {

std::uint32_t batch_checksum(ByteView bytes, std::uint32_t before) {
    return crc32c(before, bytes);
}

Result<Bytes> inflate(int codec, ByteView input, std::size_t limit) {
    if (codec < 0 || codec >= record::compression_count) {
        return Error{ErrorCode::corrupt_message,
                     "unknown compression codec " + std::to_string(codec)};
    }
    record::Codecs codecs;
    return codecs.decompress_legacy(static_cast<record::Compression>(codec), input, limit);
}

}  // namespace pabal::embedded
