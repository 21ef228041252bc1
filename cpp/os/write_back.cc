#include "os/write_back.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <utility>

#include "os/cores.h"

namespace pabal::os {
namespace {

// Half of what Linux allows a process by default (vm.max_map_count).
constexpr int most_mappings = 32'000;
std::atomic<int> mapping_count{0};

#ifdef __linux__
struct Steps {
    off_t least_stretch;  // A shorter one is synced at once.
    off_t bytes;
    off_t bytes_ahead;  // That may still be in the disk's queue when the next step begins.
};
constexpr Steps large_steps{.least_stretch = 16 << 20, .bytes = 1 << 20, .bytes_ahead = 1 << 20};
constexpr Steps small_steps{.least_stretch = 2 << 20, .bytes = 256 << 10, .bytes_ahead = 0};

using Time = std::chrono::steady_clock;
std::atomic<Time::time_point> last_short_sync;  // When it began, on any file.

// Short syncs, such as those of the commit journal, wait for the disk's queue too. While they go
// on, each finds at most one small step before it.
const Steps& current_steps() {
    constexpr auto lately = std::chrono::milliseconds(20);
    return Time::now() - last_short_sync.load() < lately ? small_steps : large_steps;
}
#endif

}  // namespace

int sync_to_medium(int descriptor, [[maybe_unused]] bool is_directory) {
#ifdef __APPLE__
    // fsync leaves the data in the drive's cache, but network file systems offer nothing better.
    if (fcntl(descriptor, F_FULLFSYNC) == 0) return 0;
    return errno == ENOTSUP ? fsync(descriptor) : -1;
#else
    return is_directory ? fsync(descriptor) : fdatasync(descriptor);
#endif
}

// Writes a long appended stretch back in steps, to keep the disk's queue short. ext4 locks out a
// file's appends while it allocates blocks. For that it may have to read a bitmap from the disk,
// and the read waits for the queue. A single sync would also keep its core for milliseconds.
void WriteBack::start_in_steps([[maybe_unused]] int descriptor) {
#ifdef __linux__
    const auto end = static_cast<off_t>(written_end_.load());
    const auto begin = static_cast<off_t>(std::exchange(synced_end_, end));
    const off_t first = begin / small_steps.bytes * small_steps.bytes;
    if (end < begin + small_steps.least_stretch) {
        last_short_sync = Time::now();
        return;
    }
    if (end < begin + current_steps().least_stretch) return;
    for (off_t at = first; at + small_steps.bytes <= end;) {
        const Steps& steps = current_steps();
        // The sync that follows reports what fails here, and works where this call is missing.
        if (sync_file_range(descriptor, at, steps.bytes, SYNC_FILE_RANGE_WRITE) != 0) return;
        give_way();
        at += steps.bytes;
        const off_t awaited = at - first - steps.bytes_ahead;
        if (awaited <= 0) continue;
        if (sync_file_range(descriptor, first, awaited, SYNC_FILE_RANGE_WAIT_BEFORE) != 0) {
            error_ = errno;  // The kernel does not report it again to the sync.
            return;
        }
    }
#endif
}

int WriteBack::sync(int descriptor) {
    const std::lock_guard lock(mutex_);
    unsynced_ = false;  // Cleared first, because the sync may miss concurrent writes.
    start_in_steps(descriptor);
    if (sync_to_medium(descriptor, false) != 0) error_ = errno;
    unmap();
    return error_;
}

void WriteBack::close(int descriptor) {
    if (unsynced_ && !map(descriptor)) sync(descriptor);
    // Network file systems write back on close, and report their errors there.
    if (::close(descriptor) != 0 && errno != EINTR) error_ = errno;
}

int WriteBack::check([[maybe_unused]] const std::string& path) {
#ifdef __linux__
    const std::lock_guard lock(mutex_);
    if (!unsynced_) return error_;
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return errno;
    if (sync_file_range(descriptor, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE) != 0) error_ = errno;
    ::close(descriptor);
#endif
    return error_;
}

bool WriteBack::map(int descriptor) {
    if (mapping_ != nullptr) return true;
    if (mapping_count >= most_mappings) return false;
    void* mapping = mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE, descriptor, 0);
    if (mapping == MAP_FAILED) return false;
    mapping_ = mapping;
    ++mapping_count;
    return true;
}

void WriteBack::unmap() {
    if (mapping_ == nullptr) return;
    munmap(std::exchange(mapping_, nullptr), 1);
    --mapping_count;
}

}  // namespace pabal::os
