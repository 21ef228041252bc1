#include "os/disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#ifdef __APPLE__
#include <sys/sysctl.h>
#endif
#include <sys/uio.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstring>
#include <optional>
#include <typeinfo>
#include <utility>

#include "os/directory_lock.h"
#include "os/machine.h"
#include "os/power.h"
#include "os/shard.h"
#include "os/system_error.h"
#include "os/write_back.h"

namespace pabal::os {
namespace {

constexpr std::size_t most_pieces_per_write = 64;
static_assert(most_pieces_per_write <= IOV_MAX);

thread_local std::uint64_t thread_sync_count = 0;

#ifdef __linux__
// Before Linux 5.8, syncfs succeeds even if data could not be written.
bool syncfs_reports_errors() {
    utsname kernel = {};
    std::pair version(0, 0);
    return uname(&kernel) == 0 &&
           std::sscanf(kernel.release, "%d.%d", &version.first, &version.second) == 2 &&
           version >= std::pair(5, 8);
}
#endif

// Removes the entry `name` of the directory `parent` with its content. Returns 0 or errno.
int remove_tree(int parent, const char* name) {
    if (unlinkat(parent, name, 0) == 0 || errno == ENOENT) return 0;
    if (errno != EISDIR && errno != EPERM) return errno;
    const int descriptor = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (descriptor < 0 && errno == ENOTDIR) return EPERM;  // It is a file, and has to stay.
    if (descriptor < 0) return errno == ENOENT ? 0 : errno;
    DIR* directory = fdopendir(descriptor);
    if (!directory) {
        const int error = errno;
        ::close(descriptor);
        return error;
    }
    int error = 0;
    while (error == 0) {
        errno = 0;
        const dirent* entry = readdir(directory);
        if (!entry) {
            error = errno;
            break;
        }
        if (std::strcmp(entry->d_name, ".") == 0 || std::strcmp(entry->d_name, "..") == 0) continue;
        error = remove_tree(descriptor, entry->d_name);
    }
    closedir(directory);
    if (error != 0) return error;
    if (unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno == ENOENT) return 0;
    return errno;
}

// On a shard, marks the file at `path` as in use. If it is removed or replaced meanwhile, its
// blocks are freed on the disk pool; see Machine::close_unused.
std::optional<NamedFile> hold_on_shard(OpenFiles& files, const std::string& path) {
    if (!Shard::on_any()) return std::nullopt;
    return std::make_optional<NamedFile>(files, path, O_RDONLY);
}

#ifdef O_DIRECT
constexpr int direct_flag = O_DIRECT;
#else
constexpr int direct_flag = 0;
#endif

// Like pread, for a descriptor with O_DIRECT, which demands whole blocks.
ssize_t read_direct(int descriptor, void* into, std::size_t size, off_t position) {
    constexpr std::size_t block_bytes = 4096;
    const std::size_t skipped = static_cast<std::size_t>(position) % block_bytes;
    const std::size_t length = (skipped + size + block_bytes - 1) / block_bytes * block_bytes;
    // Aligned by hand, because large aligned allocations fragment glibc's heap.
    std::size_t space = length + block_bytes;
    const std::unique_ptr<char[]> buffer(new char[space]);
    void* blocks = buffer.get();
    std::align(block_bytes, length, blocks, space);
    const ssize_t count = pread(descriptor, blocks, length, position - static_cast<off_t>(skipped));
    if (count <= static_cast<ssize_t>(skipped)) return std::min<ssize_t>(count, 0);
    size = std::min(size, static_cast<std::size_t>(count) - skipped);
    std::memcpy(into, static_cast<const char*>(blocks) + skipped, size);
    return static_cast<ssize_t>(size);
}

bool can_read_direct(OpenFiles& files, const std::string& path) {
    const int descriptor = files.open_descriptor(path, O_RDONLY | direct_flag);
    if (descriptor < 0) return false;
    char byte = 0;
    const bool works = read_direct(descriptor, &byte, 1, 0) >= 0 || errno == EIO;
    ::close(descriptor);
    return works;
}

}  // namespace

const File& file_of(const FileRange& range) {
    const FileHandle& file = *range.file;
    ASSERT(typeid(file) == typeid(File), "a range that is sent belongs to a file of this disk");
    return static_cast<const File&>(file);
}

File::File(std::shared_ptr<Machine> machine, std::shared_ptr<const Power> power, std::string path,
           int open_flags)
    : machine_(std::move(machine)),
      power_(std::move(power)),
      file_(machine_->open_files, std::move(path), open_flags) {}

IoStatus File::writable(const char* verb) const {
    if (power_->is_off()) return killed_error(verb + path());
    if (file_.open_flags() == O_RDONLY) {
        return IoError{EBADF, verb + path() + ": it was opened for reading only"};
    }
    return {};
}

IoStatus File::write(std::uint64_t position, std::span<const ByteView> pieces) {
    PABAL_TRY(writable("cannot write to "));
    PABAL_TRY_ASSIGN(const auto pin, file_.pin());
    std::size_t piece = 0;
    std::size_t done = 0;  // Bytes of pieces[piece] that were written.
    for (;;) {
        iovec vectors[most_pieces_per_write];
        int count = 0;
        std::size_t skip = done;
        for (std::size_t i = piece; i < pieces.size() && count < int{most_pieces_per_write}; ++i) {
            if (pieces[i].size() > skip) {
                vectors[count].iov_base = const_cast<std::uint8_t*>(pieces[i].data() + skip);
                vectors[count].iov_len = pieces[i].size() - skip;
                ++count;
            }
            skip = 0;
        }
        if (count == 0) return {};
        ssize_t written = pwritev(pin.descriptor(), vectors, count, static_cast<off_t>(position));
        if (written < 0) {
            if (errno == EINTR) continue;
            return system_error(
                errno, "cannot write to " + path() + " at byte " + std::to_string(position));
        }
        position += static_cast<std::uint64_t>(written);
        ++write_count_;
        file_.write_back().written(position);
        auto rest = static_cast<std::size_t>(written);
        while (piece < pieces.size() && rest >= pieces[piece].size() - done) {
            rest -= pieces[piece].size() - done;
            done = 0;
            ++piece;
        }
        done += rest;
    }
}

IoResult<std::size_t> File::read(std::uint64_t position, MutableByteView into) const {
    PABAL_TRY_ASSIGN(const auto pin, file_.pin());
    std::size_t total = 0;
    const auto read_at = (file_.open_flags() & direct_flag) != 0 ? read_direct : pread;
    while (total < into.size()) {
        const ssize_t count = read_at(pin.descriptor(), into.data() + total, into.size() - total,
                                      static_cast<off_t>(position + total));
        if (count == 0) break;
        if (count < 0) {
            if (errno == EINTR) continue;
            return system_error(
                errno, "cannot read " + path() + " at byte " + std::to_string(position + total));
        }
        total += static_cast<std::size_t>(count);
    }
    return total;
}

bool File::read_if_in_memory(std::uint64_t position, MutableByteView into) const {
#if defined(__linux__) && defined(RWF_NOWAIT)
    const auto pin = file_.pin();
    if (!pin.ok()) return false;
    iovec vector{into.data(), into.size()};
    const ssize_t count =
        preadv2(pin->descriptor(), &vector, 1, static_cast<off_t>(position), RWF_NOWAIT);
    if (count >= 0 || errno == EAGAIN) return count == static_cast<ssize_t>(into.size());
#endif
    return read_exactly(position, into);
}

IoStatus File::sync() {
    ++thread_sync_count;
    if (power_->is_off()) return killed_error("cannot sync " + path());
    if (power_->skips_syncs()) return {};
    const auto pin = file_.pin();
    // Only so many removed files keep a descriptor, and none has anything left to keep safe.
    if (!pin.ok()) return file_.is_removed() ? IoStatus() : IoStatus(pin.error());
    const int error = file_.write_back().sync(pin->descriptor());
    if (error != 0) return sync_error(error, "cannot sync " + path());
    return {};
}

IoStatus File::truncate(std::uint64_t size) {
    PABAL_TRY(writable("cannot truncate "));
    if (size == 0) {
        // ext4 writes a file back at its close if it was truncated to zero (auto_da_alloc). For a
        // segment, that would stop the shard for tens of milliseconds.
        PABAL_TRY_ASSIGN(const std::uint64_t present, this->size());
        if (present == 0) return {};
    }
    PABAL_TRY_ASSIGN(const auto pin, file_.pin());
    int result = 0;
    do {
        result = ftruncate(pin.descriptor(), static_cast<off_t>(size));
    } while (result != 0 && errno == EINTR);
    if (result != 0) {
        return system_error(errno, "cannot truncate " + path() + " to " + std::to_string(size));
    }
    file_.write_back().changed();
    ++write_count_;
    return {};
}

IoResult<std::optional<WallTime>> File::modified() const {
    PABAL_TRY_ASSIGN(const auto pin, file_.pin());
    struct stat status = {};
    if (fstat(pin.descriptor(), &status) != 0) {
        return system_error(errno, "cannot get the modification time of " + path());
    }
    return std::optional(WallTime{std::int64_t{status.st_mtime} * 1000});
}

IoStatus File::set_modified(WallTime time) {
    PABAL_TRY(writable("cannot set the modification time of "));
    PABAL_TRY_ASSIGN(const auto pin, file_.pin());
    const timespec accessed_and_modified[] = {{0, UTIME_OMIT}, {time.milliseconds / 1000, 0}};
    if (futimens(pin.descriptor(), accessed_and_modified) != 0) {
        return system_error(errno, "cannot set the modification time of " + path());
    }
    return {};
}

IoResult<std::uint64_t> File::size() const {
    struct stat status = {};
    if (!file_.is_open() && !file_.is_removed()) {
        // Avoids opening the file, because the size of every file is needed at startup.
        const int result = machine_->open_files.with_names(
            [&] { return file_.is_removed() ? -1 : ::stat(path().c_str(), &status); });
        if (result == 0) return static_cast<std::uint64_t>(status.st_size);
    }
    PABAL_TRY_ASSIGN(const auto pin, file_.pin());
    if (fstat(pin.descriptor(), &status) != 0) {
        return system_error(errno, "cannot get the size of " + path());
    }
    return static_cast<std::uint64_t>(status.st_size);
}

IoResult<std::shared_ptr<io::File>> Disk::open(std::string path, io::OpenMode mode) {
    const bool creates = mode == io::OpenMode::create || mode == io::OpenMode::create_new;
    if (creates) {
        if (power_->is_off()) return killed_error("cannot create " + path);
        int flags = O_RDWR | O_CREAT;
        if (mode == io::OpenMode::create_new) flags |= O_EXCL;
        const int descriptor = machine_->open_files.open_descriptor(path, flags);
        if (descriptor < 0) return system_error(errno, "cannot create " + path);
        ::close(descriptor);
    } else {
        struct stat status = {};
        if (::stat(path.c_str(), &status) != 0) return system_error(errno, "cannot open " + path);
        if (S_ISDIR(status.st_mode)) return system_error(EISDIR, "cannot open " + path);
    }
    int flags = creates || mode == io::OpenMode::read_write ? O_RDWR : O_RDONLY;
    if (mode == io::OpenMode::uncached && can_read_direct(machine_->open_files, path))
        flags |= direct_flag;
    return std::shared_ptr<io::File>(
        std::make_shared<File>(machine_, power_, std::move(path), flags));
}

IoResult<bool> Disk::exists(const std::string& path) {
    struct stat status = {};
    if (::stat(path.c_str(), &status) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return system_error(errno, "cannot look up " + path);
}

IoResult<std::vector<io::DirectoryEntry>> Disk::list(const std::string& path) {
    DIR* directory = opendir(path.c_str());
    if (!directory) return system_error(errno, "cannot list " + path);
    std::vector<io::DirectoryEntry> entries;
    int error = 0;
    for (;;) {
        errno = 0;
        const dirent* entry = readdir(directory);
        if (!entry) {
            error = errno;
            break;
        }
        if (std::strcmp(entry->d_name, ".") == 0 || std::strcmp(entry->d_name, "..") == 0) continue;
        struct stat status = {};
        if (fstatat(dirfd(directory), entry->d_name, &status, 0) != 0) {
            // The file was removed meanwhile, or is a dangling link.
            if (errno == ENOENT) continue;
            error = errno;
            break;
        }
        const bool is_directory = S_ISDIR(status.st_mode);
        entries.push_back({entry->d_name, is_directory,
                           is_directory ? 0 : static_cast<std::uint64_t>(status.st_size)});
    }
    closedir(directory);
    if (error != 0) return system_error(error, "cannot list " + path);
    std::sort(entries.begin(), entries.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
    return entries;
}

IoStatus Disk::make_directories(const std::string& path) {
    if (power_->is_off()) return killed_error("cannot create the directory " + path);
    for (std::size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
        const std::string part = path.substr(0, end);
        if (::mkdir(part.c_str(), 0755) != 0) {
            const int error = errno;
            struct stat status = {};
            const bool there = ::stat(part.c_str(), &status) == 0;
            if (!there) return system_error(error, "cannot create the directory " + part);
            if (!S_ISDIR(status.st_mode)) {
                return system_error(ENOTDIR,
                                    "cannot create the directory " + path + " below " + part);
            }
        }
        if (end == std::string::npos) return {};
    }
}

IoStatus Disk::rename(const std::string& from, const std::string& to) {
    if (power_->is_off()) return killed_error("cannot rename " + from);
    const auto replaced = hold_on_shard(machine_->open_files, to);
    return machine_->open_files.rename(from, to);
}

IoStatus Disk::link(const std::string& from, const std::string& to) {
    const std::string action = "cannot link " + from + " to " + to;
    if (power_->is_off()) return killed_error(action);
    return ::link(from.c_str(), to.c_str()) == 0 ? IoStatus() : system_error(errno, action);
}

IoStatus Disk::remove(const std::string& path) {
    if (power_->is_off()) return killed_error("cannot remove " + path);
    const auto removed = hold_on_shard(machine_->open_files, path);
    machine_->open_files.forget(path);
    const int error = remove_tree(AT_FDCWD, path.c_str());
    if (error != 0 && error != ENOTDIR) return system_error(error, "cannot remove " + path);
    return {};
}

IoStatus Disk::sync_directory(const std::string& path) {
    ++thread_sync_count;
    if (power_->is_off()) return killed_error("cannot sync the directory " + path);
    if (power_->skips_syncs()) return {};
    const int descriptor = machine_->open_files.open_descriptor(path, O_RDONLY | O_DIRECTORY);
    if (descriptor < 0) return system_error(errno, "cannot open the directory " + path);
    const int result = sync_to_medium(descriptor, true);
    const int error = errno;
    ::close(descriptor);
    if (result != 0) return sync_error(error, "cannot sync the directory " + path);
    return {};
}

IoStatus Disk::sync_file_system(const std::string& path) {
    ++thread_sync_count;
#ifdef __linux__
    if (power_->is_off()) return killed_error("cannot sync the file system of " + path);
    if (power_->skips_syncs()) return {};
    if (!syncfs_reports_errors()) return io::Disk::sync_file_system(path);
    const int descriptor = machine_->open_files.open_descriptor(path, O_RDONLY | O_DIRECTORY);
    if (descriptor < 0) return system_error(errno, "cannot open the directory " + path);
    const int result = syncfs(descriptor);
    const int error = errno;
    ::close(descriptor);
    if (result != 0) return sync_error(error, "cannot sync the file system of " + path);
    // syncfs omits errors that it has already reported, even to another process.
    return machine_->open_files.check_write_back(path);
#else
    return io::Disk::sync_file_system(path);
#endif
}

IoResult<std::unique_ptr<io::DirectoryLock>> Disk::lock(const std::string& path) {
    if (power_->is_off()) return killed_error("cannot lock " + path);
    return lock_directory(path);
}

IoResult<std::uint64_t> Disk::free_bytes(const std::string& path) {
    struct statvfs status = {};
    if (statvfs(path.c_str(), &status) != 0) {
        return system_error(errno, "cannot get the free space of " + path);
    }
    return static_cast<std::uint64_t>(status.f_bavail) * status.f_frsize;
}

IoResult<std::uint64_t> Disk::total_bytes(const std::string& path) {
    struct statvfs status = {};
    if (statvfs(path.c_str(), &status) != 0) {
        return system_error(errno, "cannot get the size of the file system of " + path);
    }
    return static_cast<std::uint64_t>(status.f_blocks) * status.f_frsize;
}

std::string Disk::boot_id() const {
#ifdef __APPLE__
    char id[64] = {};
    std::size_t size = sizeof id - 1;
    return sysctlbyname("kern.bootsessionuuid", id, &size, nullptr, 0) == 0 ? id : "";
#else
    std::string id(36, '\0');
    const int file = ::open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (file < 0) return {};
    const auto count = ::read(file, id.data(), id.size());
    ::close(file);
    return count == static_cast<ssize_t>(id.size()) ? id : std::string();
#endif
}

io::Task<void> Disk::run_in(io::DiskQueue queue, std::function<void()> work) {
    if (sync_delay_) return run_delayed(queue, std::move(work));
    return machine_->disk_pool(queue).run(shard_, std::move(work));
}

io::Task<void> Disk::run_delayed(io::DiskQueue queue, std::function<void()> work) {
    bool has_synced = false;
    std::function<void()> counted = [&work, &has_synced] {
        const std::uint64_t before = thread_sync_count;
        work();
        has_synced = thread_sync_count != before;
    };
    co_await machine_->disk_pool(queue).run(shard_, counted);
    if (has_synced) co_await sync_delay_();
}

}  // namespace pabal::os
