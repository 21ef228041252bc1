#include "record/compression.h"

#include <fmt/format.h>
#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/big_endian.h"
#include "record/record_batch.h"

namespace pabal::record {
namespace {

constexpr std::size_t window_size = 64 * 1024;
// Decoders that need more memory than this for an unusual frame are freed afterwards.
constexpr std::size_t max_kept_decoder_bytes = 4u << 20;

// zlib's window of 32 KiB, plus 16 for gzip's header and trailer.
constexpr int gzip_window_bits = 15 + 16;

// Kafka's default for lz4. At this level its clients use the fast compressor, not the high one.
constexpr int lz4_level_of_fast_compressor = 9;

// The header of xerial's snappy framing. Blocks follow, each preceded by its compressed length.
constexpr std::array<std::uint8_t, 16> snappy_header = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0x00,
                                                        0,    0,   0,   1,   0,   0,   0,   1};
constexpr std::size_t snappy_magic_size = 8;  // The version fields after it are not checked.
constexpr std::size_t snappy_block_size = 32 * 1024;
// Snappy expands at most 3 bytes to 64, so a block that claims more is damaged.
constexpr std::size_t snappy_max_ratio = 22;

constexpr std::array<std::uint8_t, 4> lz4_magic = {0x04, 0x22, 0x4D, 0x18};

Error damaged(Compression compression, const char* what) {
    return Error{ErrorCode::invalid_record,
                 fmt::format("the {}-compressed records {}", compression_name(compression), what)};
}

constexpr const char* is_cut_off = "are truncated";

bool starts_with_snappy_header(ByteView input) {
    return input.size() >= snappy_header.size() &&
           std::equal(snappy_header.begin(), snappy_header.begin() + snappy_magic_size,
                      input.begin());
}

LZ4F_preferences_t lz4_preferences(int level) {
    LZ4F_preferences_t preferences{};
    preferences.frameInfo.blockSizeID = LZ4F_max64KB;
    preferences.frameInfo.blockMode = LZ4F_blockIndependent;
    if (level != default_compression_level && level != lz4_level_of_fast_compressor) {
        preferences.compressionLevel = level;
    }
    return preferences;
}

// Writes the checksum that follows the frame's descriptor: flags, block size, and optionally the
// size of the content.
void correct_lz4_header_checksum(MutableByteView frame) {
    constexpr std::uint8_t has_content_size = 0x08;
    if (frame.size() <= lz4_magic.size()) return;
    const MutableByteView header = frame.subspan(lz4_magic.size());
    const std::size_t size = (header[0] & has_content_size) ? 2 + sizeof(std::uint64_t) : 2;
    if (header.size() <= size) return;
    header[size] = static_cast<std::uint8_t>(XXH32(header.data(), size, 0) >> 8);
}

struct FreeLz4 {
    void operator()(LZ4F_dctx* context) const { LZ4F_freeDecompressionContext(context); }
};
struct FreeZstdDecoder {
    void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};
struct FreeZstdEncoder {
    void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
};
struct EndInflate {
    void operator()(z_stream* stream) const {
        inflateEnd(stream);
        delete stream;
    }
};
struct EndDeflate {
    void operator()(z_stream* stream) const {
        deflateEnd(stream);
        delete stream;
    }
};

}  // namespace

// The current input and the codecs' contexts, which are created when first needed.
struct Codecs::State {
    Compression compression = Compression::none;
    ByteView input;  // The part that the decoder has not consumed.
    bool finished = true;

    std::unique_ptr<z_stream, EndInflate> inflater;
    std::unique_ptr<z_stream, EndDeflate> deflater;
    int deflater_level = 0;
    std::unique_ptr<LZ4F_dctx, FreeLz4> lz4;
    bool lz4_frame_checked = false;
    std::unique_ptr<ZSTD_DCtx, FreeZstdDecoder> zstd;
    std::unique_ptr<ZSTD_CCtx, FreeZstdEncoder> zstd_encoder;
    bool snappy_is_framed = false;
    std::unique_ptr<std::uint8_t[]> snappy_block;
    std::size_t snappy_block_capacity = 0;
    // Decompressed bytes of the current block that have not been read.
    MutableByteView snappy_rest;
    std::unique_ptr<std::uint8_t[]> window;

    void take(std::size_t count) { input = input.subspan(count); }

    Result<std::size_t> read_none(MutableByteView into);
    Result<std::size_t> read_gzip(MutableByteView into);
    Result<std::size_t> read_snappy(MutableByteView into);
    Result<std::size_t> read_lz4(MutableByteView into);
    Result<std::size_t> read_zstd(MutableByteView into);
    Result<ByteView> next_snappy_block();
};

Codecs::Codecs() : state_(std::make_unique<State>()) {}
Codecs::~Codecs() = default;
Codecs::Codecs(Codecs&&) noexcept = default;
Codecs& Codecs::operator=(Codecs&&) noexcept = default;

void Codecs::begin(Compression compression, ByteView input) {
    State& state = *state_;
    state.compression = compression;
    state.input = input;
    state.finished = false;
    switch (compression) {
        case Compression::none: break;
        case Compression::gzip:
            if (!state.inflater) {
                auto stream = std::make_unique<z_stream>();
                const int answer = inflateInit2(stream.get(), gzip_window_bits);
                ASSERT(answer == Z_OK, "zlib has the memory for a decoder");
                state.inflater.reset(stream.release());
            } else {
                inflateReset(state.inflater.get());
            }
            break;
        case Compression::snappy:
            state.snappy_is_framed = starts_with_snappy_header(input);
            if (state.snappy_is_framed) state.take(snappy_header.size());
            state.snappy_rest = {};
            break;
        case Compression::lz4:
            state.lz4_frame_checked = false;
            if (!state.lz4) {
                LZ4F_dctx* context = nullptr;
                const auto answer = LZ4F_createDecompressionContext(&context, LZ4F_VERSION);
                ASSERT(!LZ4F_isError(answer), "lz4 has the memory for a decoder");
                state.lz4.reset(context);
            } else {
                LZ4F_resetDecompressionContext(state.lz4.get());
            }
            break;
        case Compression::zstd:
            if (state.zstd && ZSTD_sizeof_DCtx(state.zstd.get()) > max_kept_decoder_bytes) {
                state.zstd.reset();
            }
            if (!state.zstd) {
                state.zstd.reset(ZSTD_createDCtx());
                ASSERT(state.zstd, "zstd has the memory for a decoder");
            } else {
                ZSTD_DCtx_reset(state.zstd.get(), ZSTD_reset_session_only);
            }
            break;
    }
}

Result<std::size_t> Codecs::read(MutableByteView into) {
    State& state = *state_;
    if (state.finished || into.empty()) return std::size_t{0};
    if (pause_) {
        pause_();
        into = into.first(std::min(into.size(), window_size));
    }
    switch (state.compression) {
        case Compression::none: return state.read_none(into);
        case Compression::gzip: return state.read_gzip(into);
        case Compression::snappy: return state.read_snappy(into);
        case Compression::lz4: return state.read_lz4(into);
        case Compression::zstd: return state.read_zstd(into);
    }
    return std::size_t{0};
}

Result<std::size_t> Codecs::State::read_none(MutableByteView into) {
    const std::size_t count = std::min(into.size(), input.size());
    std::copy_n(input.begin(), count, into.begin());
    take(count);
    finished = input.empty();
    return count;
}

Result<std::size_t> Codecs::State::read_gzip(MutableByteView into) {
    z_stream& stream = *inflater;
    stream.next_out = into.data();
    stream.avail_out = static_cast<uInt>(into.size());
    while (stream.avail_out > 0 && !finished) {
        stream.next_in = const_cast<Bytef*>(input.data());
        stream.avail_in = static_cast<uInt>(input.size());
        const int answer = inflate(&stream, Z_NO_FLUSH);
        take(input.size() - stream.avail_in);
        if (answer == Z_STREAM_END) {
            // There can be several members; together they form one content.
            if (input.empty()) {
                finished = true;
            } else {
                inflateReset(&stream);
            }
        } else if (answer == Z_BUF_ERROR) {
            if (stream.avail_out > 0) return damaged(compression, is_cut_off);
        } else if (answer != Z_OK) {
            return damaged(compression, "are damaged");
        }
    }
    return into.size() - stream.avail_out;
}

Result<ByteView> Codecs::State::next_snappy_block() {
    if (!snappy_is_framed) return std::exchange(input, ByteView());
    // There can be several streams, each with its own header.
    while (starts_with_snappy_header(input)) take(snappy_header.size());
    if (input.empty()) return ByteView();
    if (input.size() < sizeof(std::int32_t)) return damaged(compression, is_cut_off);
    const auto length = load_big_endian<std::int32_t>(input.data());
    take(sizeof(std::int32_t));
    if (length <= 0) return damaged(compression, "have an empty block");
    if (static_cast<std::size_t>(length) > input.size()) return damaged(compression, is_cut_off);
    const ByteView block = input.first(static_cast<std::size_t>(length));
    take(block.size());
    return block;
}

Result<std::size_t> Codecs::State::read_snappy(MutableByteView into) {
    std::size_t count = 0;
    while (count < into.size()) {
        if (!snappy_rest.empty()) {
            const std::size_t part = std::min(into.size() - count, snappy_rest.size());
            std::copy_n(snappy_rest.begin(), part, into.begin() + static_cast<long>(count));
            snappy_rest = snappy_rest.subspan(part);
            count += part;
            continue;
        }
        PABAL_TRY_ASSIGN(const ByteView block, next_snappy_block());
        if (block.empty()) {
            finished = true;
            break;
        }
        const auto text = as_text(block);
        std::size_t content_size = 0;
        if (!snappy::GetUncompressedLength(text.data(), text.size(), &content_size) ||
            content_size > block.size() * snappy_max_ratio) {
            return damaged(compression, "claim an impossible uncompressed size");
        }
        std::uint8_t* to = into.data() + count;
        const bool fits = content_size <= into.size() - count;
        if (!fits) {
            if (snappy_block_capacity < content_size) {
                snappy_block.reset(new std::uint8_t[content_size]);
                snappy_block_capacity = content_size;
            }
            to = snappy_block.get();
        }
        if (!snappy::RawUncompress(text.data(), text.size(), reinterpret_cast<char*>(to))) {
            return damaged(compression, "are damaged");
        }
        if (fits) {
            count += content_size;
        } else {
            snappy_rest = {to, content_size};
        }
    }
    if (finished && snappy_block_capacity > max_kept_decoder_bytes) {
        snappy_block.reset();
        snappy_block_capacity = 0;
    }
    return count;
}

Result<std::size_t> Codecs::State::read_lz4(MutableByteView into) {
    if (!lz4_frame_checked) {
        // Java consumers can read only version 1 with independent blocks and no dictionary. Other
        // frames must not be stored.
        constexpr std::uint8_t version_independence_reserved_dictionary = 0xE3;
        constexpr std::uint8_t version_1_independent = 0x60;
        if (input.size() <= lz4_magic.size()) return damaged(compression, is_cut_off);
        if (!std::equal(lz4_magic.begin(), lz4_magic.end(), input.begin()) ||
            (input[lz4_magic.size()] & version_independence_reserved_dictionary) !=
                version_1_independent) {
            return damaged(compression, "are not a frame of independent blocks");
        }
        lz4_frame_checked = true;
    }
    std::size_t count = 0;
    while (count < into.size() && !finished) {
        std::size_t taken = input.size();
        std::size_t made = into.size() - count;
        const std::size_t answer =
            LZ4F_decompress(lz4.get(), into.data() + count, &made, input.data(), &taken, nullptr);
        if (LZ4F_isError(answer)) return damaged(compression, "are damaged");
        take(taken);
        count += made;
        if (answer == 0) {
            if (!input.empty()) return damaged(compression, "have extra bytes after their end");
            finished = true;
        } else if (taken == 0 && made == 0) {
            return damaged(compression, is_cut_off);
        }
    }
    return count;
}

Result<std::size_t> Codecs::State::read_zstd(MutableByteView into) {
    ZSTD_outBuffer out{into.data(), into.size(), 0};
    while (out.pos < out.size && !finished) {
        ZSTD_inBuffer in{input.data(), input.size(), 0};
        const std::size_t before = out.pos;
        const std::size_t answer = ZSTD_decompressStream(zstd.get(), &out, &in);
        if (ZSTD_isError(answer)) return damaged(compression, "are damaged");
        take(in.pos);
        if (answer == 0) {
            // There can be several frames; together they form one content.
            finished = input.empty();
        } else if (in.pos == 0 && out.pos == before) {
            return damaged(compression, is_cut_off);
        }
    }
    return out.pos;
}

Result<Bytes> Codecs::decompress(Compression compression, ByteView input, std::size_t limit) {
    begin(compression, input);
    Buffer content(std::min(limit, std::max<std::size_t>(4 * input.size(), 4096)));
    std::size_t size = 0;
    for (;;) {
        PABAL_TRY_ASSIGN(const std::size_t count, read(content.view().subspan(size)));
        size += count;
        if (state_->finished) break;
        if (size < content.size()) continue;
        if (size == limit) {
            std::uint8_t one_more = 0;
            PABAL_TRY_ASSIGN(const std::size_t more, read({&one_more, 1}));
            if (more == 0) break;
            return Error{
                ErrorCode::message_too_large,
                fmt::format("the {}-compressed records of {} bytes inflate to more than {}",
                            compression_name(compression), input.size(), limit)};
        }
        Buffer larger(std::min(limit, 2 * content.size()));
        std::copy_n(content.data(), size, larger.data());
        content = std::move(larger);
    }
    if (content.size() - size > size / 4) return Bytes::copy_of(content.view().first(size));
    return Bytes(std::move(content)).slice(0, size);
}

Result<Bytes> Codecs::decompress_legacy(Compression compression, ByteView input,
                                        std::size_t limit) {
    if (compression != Compression::lz4) return decompress(compression, input, limit);
    std::vector<std::uint8_t> frame(input.begin(), input.end());
    correct_lz4_header_checksum(frame);
    return decompress(compression, frame, limit);
}

MutableByteView Codecs::window() {
    if (!state_->window) state_->window.reset(new std::uint8_t[window_size]);
    return {state_->window.get(), window_size};
}

namespace {

using Pause = void (*)();

// Calls `compress(piece, is_last)` for the input as a whole, or with a pause, piece by piece.
template <class Compress>
void in_pieces(ByteView input, Pause pause, std::size_t piece_bytes, Compress compress) {
    for (; pause && input.size() > piece_bytes; input = input.subspan(piece_bytes)) {
        compress(input.first(piece_bytes), false);
        pause();
    }
    compress(input, true);
}

void compress_snappy(ByteView input, Pause pause, std::vector<std::uint8_t>& output) {
    output.insert(output.end(), snappy_header.begin(), snappy_header.end());
    while (!input.empty()) {
        const ByteView block = input.first(std::min(input.size(), snappy_block_size));
        const std::size_t start = output.size();
        output.resize(start + sizeof(std::int32_t) + snappy::MaxCompressedLength(block.size()));
        std::size_t length = 0;
        snappy::RawCompress(as_text(block).data(), block.size(),
                            reinterpret_cast<char*>(output.data() + start + sizeof(std::int32_t)),
                            &length);
        store_big_endian(output.data() + start, static_cast<std::int32_t>(length));
        output.resize(start + sizeof(std::int32_t) + length);
        input = input.subspan(block.size());
        if (pause) pause();
    }
}

void stream_lz4(const LZ4F_preferences_t& preferences, ByteView input, Pause pause,
                std::vector<std::uint8_t>& output) {
    LZ4F_cctx* encoder = nullptr;
    LZ4F_createCompressionContext(&encoder, LZ4F_VERSION);
    ASSERT(encoder, "lz4 has the memory for an encoder");
    Buffer part(LZ4F_compressBound(window_size, &preferences));
    const auto keep = [&](std::size_t size) {
        ASSERT(!LZ4F_isError(size), "lz4 compresses within its own size bound");
        output.insert(output.end(), part.data(), part.data() + size);
    };
    keep(LZ4F_compressBegin(encoder, part.data(), part.size(), &preferences));
    in_pieces(input, pause, window_size, [&](ByteView piece, bool) {
        keep(LZ4F_compressUpdate(encoder, part.data(), part.size(), piece.data(), piece.size(),
                                 nullptr));
    });
    keep(LZ4F_compressEnd(encoder, part.data(), part.size(), nullptr));
    LZ4F_freeCompressionContext(encoder);
}

void compress_lz4(int level, ByteView input, Pause pause, std::vector<std::uint8_t>& output) {
    const auto preferences = lz4_preferences(level);
    if (pause) return stream_lz4(preferences, input, pause, output);
    const std::size_t start = output.size();
    output.resize(start + LZ4F_compressFrameBound(input.size(), &preferences));
    const std::size_t size = LZ4F_compressFrame(output.data() + start, output.size() - start,
                                                input.data(), input.size(), &preferences);
    ASSERT(!LZ4F_isError(size), "lz4 compresses within its own size bound");
    output.resize(start + size);
}

}  // namespace

void Codecs::compress(Compression compression, int level, ByteView input,
                      std::vector<std::uint8_t>& output) {
    const std::size_t start = output.size();
    switch (compression) {
        case Compression::none: output.insert(output.end(), input.begin(), input.end()); return;
        case Compression::snappy: compress_snappy(input, pause_, output); return;
        case Compression::lz4: compress_lz4(level, input, pause_, output); return;
        case Compression::gzip: {
            const int effective_level = level == default_compression_level
                                            ? Z_DEFAULT_COMPRESSION
                                            : std::clamp(level, Z_BEST_SPEED, Z_BEST_COMPRESSION);
            if (state_->deflater && state_->deflater_level != effective_level)
                state_->deflater.reset();
            if (!state_->deflater) {
                auto stream = std::make_unique<z_stream>();
                constexpr int memory_level = 8;  // zlib's default.
                const int answer = deflateInit2(stream.get(), effective_level, Z_DEFLATED,
                                                gzip_window_bits, memory_level, Z_DEFAULT_STRATEGY);
                ASSERT(answer == Z_OK, "zlib has the memory for an encoder");
                state_->deflater.reset(stream.release());
                state_->deflater_level = effective_level;
            }
            z_stream& stream = *state_->deflater;
            output.resize(start + deflateBound(&stream, static_cast<uLong>(input.size())));
            stream.next_out = output.data() + start;
            stream.avail_out = static_cast<uInt>(output.size() - start);
            in_pieces(input, pause_, window_size / 8, [&](ByteView piece, bool is_last) {
                stream.next_in = const_cast<Bytef*>(piece.data());
                stream.avail_in = static_cast<uInt>(piece.size());
                const int answer = deflate(&stream, is_last ? Z_FINISH : Z_NO_FLUSH);
                ASSERT(answer == (is_last ? Z_STREAM_END : Z_OK),
                       "zlib compresses within its own size bound");
            });
            output.resize(output.size() - stream.avail_out);
            deflateReset(&stream);
            return;
        }
        case Compression::zstd: {
            if (!state_->zstd_encoder) {
                state_->zstd_encoder.reset(ZSTD_createCCtx());
                ASSERT(state_->zstd_encoder, "zstd has the memory for an encoder");
            }
            const int effective_level = level == default_compression_level
                                            ? ZSTD_CLEVEL_DEFAULT
                                            : std::clamp(level, ZSTD_minCLevel(), ZSTD_maxCLevel());
            output.resize(start + ZSTD_compressBound(input.size()));
            ZSTD_CCtx* encoder = state_->zstd_encoder.get();
            ZSTD_CCtx_setParameter(encoder, ZSTD_c_compressionLevel, effective_level);
            ZSTD_CCtx_setPledgedSrcSize(encoder, input.size());
            ZSTD_outBuffer out{output.data(), output.size(), start};
            in_pieces(input, pause_, window_size, [&](ByteView piece, bool is_last) {
                ZSTD_inBuffer in{piece.data(), piece.size(), 0};
                const std::size_t unwritten = ZSTD_compressStream2(
                    encoder, &out, &in, is_last ? ZSTD_e_end : ZSTD_e_continue);
                ASSERT(unwritten == 0 && in.pos == in.size,
                       "zstd compresses within its own size bound");
            });
            output.resize(out.pos);
            return;
        }
    }
}

Result<Bytes> inflate_records(const Bytes& bytes, const RecordBatchView& batch, Codecs& codecs,
                              std::size_t limit) {
    const auto compression = batch.compression();
    if (!compression) {
        return Error{ErrorCode::unsupported_compression_type,
                     fmt::format("the batch at offset {} has an unknown compression codec",
                                 batch.base_offset().value())};
    }
    const ByteView records = batch.records();
    if (*compression != Compression::none) return codecs.decompress(*compression, records, limit);
    ASSERT(records.data() >= bytes.data() &&
               records.data() + records.size() <= bytes.data() + bytes.size(),
           "the batch lies within the bytes");
    return bytes.slice(static_cast<std::size_t>(records.data() - bytes.data()), records.size());
}

}  // namespace pabal::record
