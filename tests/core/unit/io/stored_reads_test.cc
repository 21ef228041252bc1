#include "io/stored_reads.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>

#include "io/disk.h"

namespace pabal::io {
namespace {

// A file of zeros, of which the page cache keeps only what was read last.
class BarelyCachedFile final : public File {
public:
    IoResult<std::size_t> read(std::uint64_t position, MutableByteView into) const override {
        if (!into.empty()) cached_position_ = position;
        return into.size();
    }
    bool read_if_in_memory(std::uint64_t position, MutableByteView) const override {
        return position == cached_position_;
    }
    IoStatus write(std::uint64_t, std::span<const ByteView>) override { return {}; }
    IoStatus sync() override { return {}; }
    IoStatus truncate(std::uint64_t) override { return {}; }
    IoResult<std::uint64_t> size() const override { return std::uint64_t{1} << 30; }
    const std::string& path() const override { return path_; }

private:
    std::string path_ = "segment";
    mutable std::uint64_t cached_position_ = UINT64_MAX;
};

TEST(CacheMisses, AScanThatDoesNotFitIntoThePageCacheEndsAfterFewAttempts) {
    const auto file = std::make_shared<BarelyCachedFile>();
    CacheMisses misses;
    const auto scan = [&] {
        const CacheMisses::Scope without_waiting(&misses);
        std::array<std::uint8_t, 64> header{};
        for (std::uint64_t position = 0; position < 1 << 30; position += 1 << 16) {
            if (!read_stored(*file, position, header).ok()) return false;
        }
        return true;
    };
    for (int attempt_count = 1; !scan(); ++attempt_count) {
        ASSERT_LT(attempt_count, 200);
        misses.load();
    }
    EXPECT_FALSE(misses.has_miss());
}

}  // namespace
}  // namespace pabal::io
