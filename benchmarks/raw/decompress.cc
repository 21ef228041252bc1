// Does the least that validating compressed batches takes: it computes the checksum of each batch
// in the segment files that are its arguments, and decompresses those with lz4 or zstd into one
// buffer. Prints the processor seconds of that work, without the time to read the files.
#include <lz4frame.h>
#include <zstd.h>

#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <iostream>
#include <vector>

#include "base/big_endian.h"
#include "base/crc32c.h"

namespace {

// Positions in a record batch.
constexpr std::size_t length_position = 8;
constexpr std::size_t crc_position = 17;
constexpr std::size_t attributes_position = 21;
constexpr std::size_t records_position = 61;
constexpr int codec_mask = 7;
constexpr int lz4_codec = 3;
constexpr int zstd_codec = 4;
// Batches are read in groups that fit the processor's cache, as after a read from a socket.
constexpr std::size_t group_bytes = 256 << 10;

using Batch = std::vector<std::uint8_t>;

void require(bool holds, const char* failure) {
    if (holds) return;
    std::cerr << failure << '\n';
    std::exit(1);
}

std::vector<Batch> read_group(std::istream& file) {
    std::vector<Batch> group;
    for (std::size_t bytes = 0; bytes < group_bytes && file.peek() != EOF;) {
        Batch& batch = group.emplace_back(length_position + sizeof(std::uint32_t));
        const std::size_t start = batch.size();
        file.read(reinterpret_cast<char*>(batch.data()), std::ssize(batch));
        const auto length = pabal::load_big_endian<std::uint32_t>(&batch[length_position]);
        batch.resize(start + length);
        file.read(reinterpret_cast<char*>(&batch[start]), length);
        require(file.good(), "a batch is truncated");
        bytes += batch.size();
    }
    return group;
}

void check(pabal::ByteView batch) {
    static std::vector<std::uint8_t> content(4 << 20);
    static ZSTD_DCtx* const zstd = ZSTD_createDCtx();
    static LZ4F_dctx* lz4 = nullptr;
    if (!lz4) LZ4F_createDecompressionContext(&lz4, LZ4F_VERSION);

    require(pabal::crc32c(batch.subspan(attributes_position)) ==
                pabal::load_big_endian<std::uint32_t>(&batch[crc_position]),
            "a batch has a wrong checksum");
    const int codec = batch[attributes_position + 1] & codec_mask;
    const pabal::ByteView records = batch.subspan(records_position);
    std::size_t made = content.size();
    std::size_t taken = records.size();
    if (codec == lz4_codec) {
        require(LZ4F_decompress(lz4, content.data(), &made, records.data(), &taken, nullptr) == 0,
                "an lz4 batch is damaged or too large");
    } else if (codec == zstd_codec) {
        made = ZSTD_decompressDCtx(zstd, content.data(), made, records.data(), taken);
        require(ZSTD_isError(made) == 0, "a zstd batch is damaged or too large");
    }
}

}  // namespace

int main(int count, char** arguments) {
    std::clock_t used = 0;
    for (int index = 1; index < count; ++index) {
        std::ifstream file(arguments[index], std::ios::binary);
        require(file.good(), "a segment cannot be opened");
        while (file.peek() != EOF) {
            const std::vector<Batch> group = read_group(file);
            const std::clock_t began = std::clock();
            for (const Batch& batch : group) check(batch);
            used += std::clock() - began;
        }
    }
    std::cout << static_cast<double>(used) / CLOCKS_PER_SEC << '\n';
}
