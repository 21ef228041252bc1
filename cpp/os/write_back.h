// The unsynced writes of one file, and whether the kernel failed to write any of them back.
//
// Linux keeps a write-back error in the file's inode until a sync reports it, but it may evict the
// inode of a file that is not open. So when a file with unsynced writes gives up its descriptor, a
// memory mapping keeps it open. A sync at that moment would block a shard on almost every write
// once there are more active files than descriptors.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>

namespace pabal::os {

// Lets a file's data or a directory's names survive a loss of power. Returns 0, or -1 with errno.
int sync_to_medium(int descriptor, bool is_directory);

class WriteBack {
public:
    ~WriteBack() { unmap(); }

    // Must be called after each change of the file, before its descriptor is closed.
    void changed() { unsynced_.store(true, std::memory_order_release); }
    // The same for a write that ended at `end`.
    void written(std::uint64_t end) {
        written_end_.store(end, std::memory_order_relaxed);
        changed();
    }
    // Syncs the file. Returns 0 or an errno; after one failure, all later calls fail too.
    int sync(int descriptor);
    // Closes a descriptor that no other thread uses. An error is kept for the next sync.
    void close(int descriptor);
    // Returns 0 or the errno of a failed write-back to the file at `path`, without writing.
    int check(const std::string& path);

private:
    void start_in_steps(int descriptor);
    bool map(int descriptor);
    void unmap();

    std::atomic<bool> unsynced_{false};
    std::atomic<int> error_{0};
    std::atomic<std::uint64_t> written_end_{0};
    // Serializes syncs, because the kernel reports an error to only one of them.
    std::mutex mutex_;
    std::uint64_t synced_end_ = 0;
    void* mapping_ = nullptr;
};

}  // namespace pabal::os
