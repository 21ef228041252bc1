// The open descriptors of the process's files. Their number is limited: an unused one is closed to
// make room and opened again when needed. Shared by the disks of all nodes in the process; safe to
// use from any thread. It also tracks the names of all files in use, so that a rename changes their
// names, and removed files stay readable.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "os/write_back.h"

namespace pabal::os {

class OpenFiles;

// A file, identified by its name, whose descriptor is opened and closed as needed. A pinned
// descriptor stays open.
class NamedFile {
public:
    NamedFile(OpenFiles& files, std::string path, int open_flags);
    ~NamedFile();
    NamedFile(const NamedFile&) = delete;
    NamedFile& operator=(const NamedFile&) = delete;

    class Pin {
    public:
        Pin(NamedFile* file, int descriptor) : file_(file), descriptor_(descriptor) {}
        Pin(Pin&& other) noexcept : file_(other.file_), descriptor_(other.descriptor_) {
            other.file_ = nullptr;
        }
        Pin& operator=(Pin&&) = delete;
        ~Pin() {
            if (file_) file_->state_.fetch_sub(one_pin, std::memory_order_release);
        }
        int descriptor() const { return descriptor_; }

    private:
        NamedFile* file_;
        int descriptor_;
    };
    // Opens the file if needed. The file must outlive the pin.
    IoResult<Pin> pin();

    // The current path. The reference stays valid as long as this object, even after renames.
    const std::string& path() const { return *path_.load(std::memory_order_acquire); }
    bool is_removed() const { return removed_.load(std::memory_order_acquire); }
    bool is_open() const { return (state_.load(std::memory_order_acquire) & descriptor_bits) != 0; }
    int open_flags() const { return open_flags_; }
    WriteBack& write_back() { return write_back_; }

private:
    friend class OpenFiles;

    // The number of pins in the upper half; descriptor + 1, or 0 if closed, in the lower half.
    static constexpr std::uint64_t one_pin = std::uint64_t{1} << 32;
    static constexpr std::uint64_t descriptor_bits = one_pin - 1;

    OpenFiles& files_;
    std::atomic<std::uint64_t> state_{0};
    std::atomic<bool> used_lately_{false};
    std::atomic<bool> removed_{false};
    const int open_flags_;
    WriteBack write_back_;
    // Position in the ring plus one; 0 if not in the ring. Guarded by the ring's mutex.
    std::size_t place_ = 0;
    bool pinned_for_good_ = false;  // Guarded by the registry's mutex.
    std::atomic<const std::string*> path_;
    // All names so far; the last one is current.
    std::vector<std::unique_ptr<const std::string>> paths_;
};

class OpenFiles {
public:
    // Keeps at most `limit` descriptors open, unless more are pinned at the same time.
    // `close_unused` closes the descriptor of a NamedFile that is destroyed.
    OpenFiles(std::size_t limit, std::function<void(int descriptor)> close_unused)
        : limit_(limit < 4 ? 4 : limit), close_unused_(std::move(close_unused)) {}
    // Returns a quarter of the process's limit for open files.
    static std::size_t default_limit();

    std::size_t limit() const { return limit_; }
    std::size_t open_count() const;

    // Calls open(2), and closes unused files if the process has few descriptors left. Returns a
    // descriptor that the caller owns, or -1 with errno.
    int open_descriptor(const std::string& path, int flags);
    // Renames a file or directory as rename(2) does, and updates the files in use.
    IoStatus rename(const std::string& from, const std::string& to);
    // Must be called before files at or below `path` are removed. Files in use stay readable, as
    // long as these are not more than half of the limit.
    void forget(const std::string& path);
    // Fails if the write-back of a file in use below `path` has failed.
    IoStatus check_write_back(const std::string& path);
    // Calls `use` while no file can be renamed.
    template <class Use>
    auto with_names(Use use) {
        const std::shared_lock lock(names_mutex_);
        return use();
    }

private:
    friend class NamedFile;

    void add(NamedFile* file);
    void remove(NamedFile* file);
    IoResult<NamedFile::Pin> open(NamedFile* file);
    void enter_ring(NamedFile* file);
    void leave_ring(NamedFile* file);
    // Closes a descriptor without pins. Returns false if there is none. Needs the ring's mutex.
    bool close_one();
    // The next three functions need the registry's mutex. `held` returns the files at and below
    // `path`.
    std::vector<NamedFile*> held(const std::string& path);
    void erase(NamedFile* file);
    void pin_for_good(NamedFile* file);

    const std::size_t limit_;
    const std::function<void(int)> close_unused_;

    // Held shared while a name is used, exclusively while names change.
    std::shared_mutex names_mutex_;
    std::mutex registry_mutex_;
    std::multimap<std::string_view, NamedFile*> registry_;
    std::size_t pinned_for_good_ = 0;  // Guarded by the registry's mutex.

    mutable std::mutex ring_mutex_;
    std::vector<NamedFile*> ring_;  // The open files, in the order of a clock algorithm.
    std::size_t hand_ = 0;

    // Keeps two threads from opening the same file at once. The file's address selects the mutex.
    std::mutex opening_[16];
};

}  // namespace pabal::os
