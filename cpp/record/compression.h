// Compression and decompression in exactly the formats of Kafka's clients: gzip members, xerial's
// framing of snappy, LZ4 frames of independent blocks, and zstd frames. The caller limits the
// output; larger content is an error before its memory is allocated. A Codecs object has one user
// at a time, because it keeps contexts and scratch memory between batches.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "record/attributes.h"

namespace pabal::record {

class RecordBatchView;

// Stands for the default level of each codec.
inline constexpr int default_compression_level = INT32_MIN;

class Codecs {
public:
    Codecs();
    ~Codecs();
    Codecs(Codecs&&) noexcept;
    Codecs& operator=(Codecs&&) noexcept;

    // Appends the compressed `input` to `output`. Levels are 1 to 9 for gzip, 1 to 17 for lz4, and
    // those of the library for zstd; other values are moved to the nearest valid one.
    void compress(Compression compression, int level, ByteView input,
                  std::vector<std::uint8_t>& output);
    // Returns the whole content. Errors: INVALID_RECORD if the input is damaged or truncated,
    // MESSAGE_TOO_LARGE if the content has more than `limit` bytes.
    Result<Bytes> decompress(Compression compression, ByteView input, std::size_t limit);
    // Does the same, but ignores the checksum of an LZ4 frame's header: for messages of magic 0,
    // Kafka computed it over the wrong bytes (KIP-57).
    Result<Bytes> decompress_legacy(Compression compression, ByteView input, std::size_t limit);

    // Starts to decompress `input` piece by piece, and drops an earlier input. `input` must stay
    // valid while it is read.
    void begin(Compression compression, ByteView input);
    // Fills `into` with the next part of the content. Returns 0 at the end. Error: INVALID_RECORD
    // if the input is damaged or truncated.
    Result<std::size_t> read(MutableByteView into);

    // Returns scratch memory for decompressed pieces, which is kept between batches.
    MutableByteView window();

    // Has `pause` called between the pieces of long work; null for never.
    void set_pause(void (*pause)()) { pause_ = pause; }

    struct State;

private:
    std::unique_ptr<State> state_;
    void (*pause_)() = nullptr;
};

// Returns the uncompressed records of a whole batch; they are a slice of `bytes` if the batch is
// not compressed. `batch` must be a part of `bytes`. Errors are those of Codecs::decompress.
Result<Bytes> inflate_records(const Bytes& bytes, const RecordBatchView& batch, Codecs& codecs,
                              std::size_t limit);

}  // namespace pabal::record
