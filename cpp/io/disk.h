// The Disk port: files and directories. Calls block and may come from any thread. The shard itself
// makes only calls that end in memory (reads and writes of the page cache). It sends all others
// (sync, open, rename, remove, truncate, index rebuilds, reads of cold data) through `run` to the
// disk pool.
#pragma once

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/rope.h"
#include "base/time.h"
#include "io/task.h"

namespace pabal::io {

// A file, identified by its path. Its descriptor may be closed and opened again at any time,
// because the number of descriptors is bounded. Until it is used, an object costs little memory and
// no descriptor.
class File : public FileHandle, public std::enable_shared_from_this<File> {
public:
    // Writes all pieces in order from `position` on. After an error, some of them may have been
    // written.
    virtual IoStatus write(std::uint64_t position, std::span<const ByteView> pieces) = 0;
    // Returns fewer bytes than requested only at the end of the file.
    virtual IoResult<std::size_t> read(std::uint64_t position, MutableByteView into) const = 0;
    // Reads like `read_exactly`, but returns false instead of waiting for the disk. A file that
    // cannot tell what is in the page cache may wait.
    virtual bool read_if_in_memory(std::uint64_t position, MutableByteView into) const {
        return read_exactly(position, into);
    }
    // Makes everything that was written before this call durable: it survives a loss of power once
    // the call has returned. After a failure, the state of all earlier writes is unknown: do not
    // retry, take the directory offline.
    virtual IoStatus sync() = 0;
    virtual IoStatus truncate(std::uint64_t size) = 0;
    virtual IoResult<std::uint64_t> size() const = 0;
    virtual const std::string& path() const = 0;
    // Returns the time of the last write, in whole seconds; nothing if the disk keeps no times.
    virtual IoResult<std::optional<WallTime>> modified() const { return std::optional<WallTime>(); }
    virtual IoStatus set_modified(WallTime) { return {}; }

    bool read_exactly(std::uint64_t position, MutableByteView into) const override;
    FileRange range(std::uint64_t position, std::uint32_t length) const {
        return FileRange{shared_from_this(), position, length};
    }
    // Whether `read_exactly` has ever failed. That is how ranges are read, by code that cannot tell
    // the file's owner.
    bool has_failed_read() const { return has_failed_read_; }

private:
    mutable std::atomic<bool> has_failed_read_ = false;
};

enum class OpenMode {
    read_only,
    uncached,    // Reads only, and bypasses the page cache where the file system can.
    read_write,  // The file must exist.
    create,      // Opens for reading and writing; creates a missing file.
    create_new,  // Opens for reading and writing; the file must not exist.
};

struct DirectoryEntry {
    std::string name;
    bool is_directory = false;
    std::uint64_t size = 0;  // In bytes; 0 for a directory.
};

// An exclusive lock on a directory. It is released by its destructor and when the process ends.
class DirectoryLock {
public:
    virtual ~DirectoryLock() = default;
};

// The queues of the disk pool. Each has its own threads, so a job waits only for its own kind.
enum class DiskQueue {
    general,       // Work for a request, for the start or for the shutdown.
    background,    // Flushing, compacting and deleting logs: a job for each of many partitions.
    metadata_log,  // Its syncs, which must end before the quorum's timeouts.
    // Reads of stored records. It has enough threads for all disks, so its users have to limit how
    // many jobs they give to one disk.
    reads,
};
inline constexpr std::size_t disk_queue_count = 4;

class Disk {
public:
    virtual ~Disk() = default;

    virtual IoResult<std::shared_ptr<File>> open(std::string path, OpenMode mode) = 0;
    virtual IoResult<bool> exists(const std::string& path) = 0;
    // Returns the entries sorted by name.
    virtual IoResult<std::vector<DirectoryEntry>> list(const std::string& path) = 0;
    virtual IoStatus make_directories(const std::string& path) = 0;
    // Replaces an existing file at `to`. Open handles follow the renamed file.
    virtual IoStatus rename(const std::string& from, const std::string& to) = 0;
    // Gives a file a second name. Fails where the file system has no hard links.
    virtual IoStatus link(const std::string& from, const std::string& to) {
        return IoError{ENOSYS, "cannot link " + from + " to " + to};
    }
    // Removes a file, or a directory with its content. A missing path is not an error. Open handles
    // stay readable.
    virtual IoStatus remove(const std::string& path) = 0;
    // Makes created, renamed and removed names in `path` durable.
    virtual IoStatus sync_directory(const std::string& path) = 0;
    // Makes everything on the file system of `path` durable, names and contents, with one call
    // instead of thousands. Returns ENOSYS where the system has no such call.
    virtual IoStatus sync_file_system(const std::string& path) {
        return IoError{ENOSYS, "cannot sync the file system of " + path + " as a whole"};
    }
    // Locks a directory through the file `path`. The error names the process that holds the lock,
    // if known.
    virtual IoResult<std::unique_ptr<DirectoryLock>> lock(const std::string& path) = 0;
    virtual IoResult<std::uint64_t> free_bytes(const std::string& path) = 0;
    virtual IoResult<std::uint64_t> total_bytes(const std::string& path) = 0;
    // Identifies the current boot of the machine. As long as it is the same, everything that was
    // written is still there, synced or not. Empty if unknown.
    virtual std::string boot_id() const { return {}; }

    // Runs `work` on the disk pool. The caller continues on its own shard when it is done.
    // Everything that `work` touches must be safe to use from that thread.
    virtual Task<void> run_in(DiskQueue queue, std::function<void()> work) = 0;
    Task<void> run(std::function<void()> work) {
        return run_in(DiskQueue::general, std::move(work));
    }
};

// Returns the whole content of a small file, or an error if it has more than `limit_bytes`.
IoResult<std::string> read_file(Disk& disk, const std::string& path, std::uint64_t limit_bytes);
// Replaces a file atomically: writes a new file beside it, syncs it, renames it and syncs the
// directory. After a crash the file has its old or its new content, never a mixture.
IoStatus replace_file(Disk& disk, const std::string& path, std::string_view content);
// Does the same without the two syncs, for content that can be derived again.
IoStatus replace_file_unsynced(Disk& disk, const std::string& path, std::string_view content);

}  // namespace pabal::io
