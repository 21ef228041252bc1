#include "node/reserve.h"

#include <algorithm>
#include <functional>
#include <vector>

namespace pabal::node {
namespace {

constexpr std::uint64_t most_reserve_bytes = std::uint64_t{8} << 20;
constexpr std::size_t block_bytes = std::size_t{128} << 10;

class Reserve {
public:
    Reserve(io::Disk* disk, const std::string& directory, Prng random)
        : disk_(disk), path_(directory + "/" + std::string(reserve_file)), block_(block_bytes) {
        const auto total = disk->total_bytes(directory);
        const auto free = disk->free_bytes(directory);
        if (total.ok() && free.ok() && *total > 0) {
            bytes_ = std::min(bytes_, std::max<std::uint64_t>(*total / 16, block_bytes));
            bytes_ -= bytes_ % block_bytes;
            free_bytes_ = *free;
        }
        if (const auto file = disk->open(path_, io::OpenMode::read_only); file.ok()) {
            if (const auto size = (*file)->size(); size.ok()) held_bytes_ = std::min(*size, bytes_);
        }
        // Zeros would take no space on a file system that compresses.
        for (std::uint8_t& byte : block_) byte = static_cast<std::uint8_t>(random.below(256));
    }

    bool holds_space() const { return held_bytes_ > 0; }
    bool is_whole() const { return held_bytes_ == bytes_; }
    // A start or a stop needs as much space as a whole reserve holds.
    bool leaves_room() const {
        if (free_bytes_ <= 2 * bytes_ - held_bytes_) return false;
        const std::string trial = path_ + ".tmp";  // The free space does not show a quota.
        const bool is_written = write(trial, block_bytes);
        static_cast<void>(disk_->remove(trial));
        return is_written;
    }
    // After a failure, the file keeps as much as has fitted.
    bool fill() const { return write(path_, bytes_); }
    void remove() const { static_cast<void>(disk_->remove(path_)); }

private:
    bool write(const std::string& path, std::uint64_t bytes) const {
        const std::vector<ByteView> blocks(bytes / block_bytes, block_);
        const auto file = disk_->open(path, io::OpenMode::create);
        return file.ok() && (*file)->write(0, blocks).ok();
    }

    io::Disk* disk_;
    std::string path_;
    std::vector<std::uint8_t> block_;
    std::uint64_t bytes_ = most_reserve_bytes;
    std::uint64_t held_bytes_ = 0;
    std::uint64_t free_bytes_ = UINT64_MAX;
};

}  // namespace

void keep_reserves(io::Disk& disk, const std::vector<std::string>& directories, Prng random,
                   const Logger& log) {
    for (const std::string& directory : directories) {
        const Reserve reserve(&disk, directory, random);
        if (reserve.leaves_room() && (reserve.is_whole() || reserve.fill())) continue;
        reserve.remove();
        log.warning(
            "the disk is full and has no reserve: free space before the next restart, but "
            "do not delete a partition's files",
            {{"directory", directory}});
    }
}

io::Task<std::vector<std::string>> release_reserves(io::Ports* ports,
                                                    std::vector<std::string> directories,
                                                    const Logger* log) {
    std::vector<std::string> released;
    if (directories.empty()) co_return released;
    const Prng random = ports->random.fork("reserve");
    const std::function<void()> work = [&] {
        for (const std::string& directory : directories) {
            const Reserve reserve(&ports->disk, directory, random);
            if (!reserve.holds_space() || reserve.leaves_room()) continue;
            reserve.remove();
            released.push_back(directory);
        }
    };
    co_await ports->disk.run(work);
    for (const std::string& directory : released)
        log->warning("the disk is full, so the stop uses its reserve", {{"directory", directory}});
    co_return released;
}

io::Task<void> refill_reserves(io::Ports* ports, std::vector<std::string> directories) {
    if (directories.empty()) co_return;
    const Prng random = ports->random.fork("reserve");
    const std::function<void()> work = [&] {
        for (const std::string& directory : directories)
            Reserve(&ports->disk, directory, random).fill();
    };
    co_await ports->disk.run(work);
}

}  // namespace pabal::node
