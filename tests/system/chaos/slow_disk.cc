// A library for LD_PRELOAD that blocks a thread in its calls on some files, as a sick disk does.
// While the symbolic link $PABAL_SLOW_DISK reads "KIND MILLISECONDS PATTERN", each sync, write or
// read of a file whose path matches that glob takes so long. If the kind begins with "one ", only
// the call that creates the link $PABAL_SLOW_DISK.held waits, until that link is removed. The kind
// "one uncached" holds a read like "one read", but a read that must not wait fails with EAGAIN.
// With "cold", only bytes that are not in the page cache are slow: all threads share one disk that
// takes MILLISECONDS for each MiB. With "unreadable INODE", the number is a bad byte's position.
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <mutex>

namespace {

constexpr int step_milliseconds = 20;

long delay_of(const char* kind, int descriptor) {
    char rule[1024] = {};
    const char* link = std::getenv("PABAL_SLOW_DISK");
    if (!link || readlink(link, rule, sizeof rule - 1) < 0) return 0;
    if (std::strstr(rule, kind) != rule) return 0;
    char* rest = nullptr;
    const long milliseconds = std::strtol(rule + std::strlen(kind), &rest, 10);

    char entry[32];
    char path[1024] = {};
    std::snprintf(entry, sizeof entry, "/proc/self/fd/%d", descriptor);
    if (readlink(entry, path, sizeof path - 1) < 0) return 0;
    return fnmatch(rest + 1, path, FNM_LEADING_DIR) == 0 ? milliseconds : 0;
}

void block(const char* kind, long descriptor) {
    const int error = errno;
    for (long slept = 0; slept < delay_of(kind, static_cast<int>(descriptor));
         slept += step_milliseconds)
        usleep(step_milliseconds * 1000);
    errno = error;
}

void hold(const char* kind, long descriptor) {
    const int error = errno;
    if (delay_of(kind, static_cast<int>(descriptor)) > 0) {
        char mark[1024];
        std::snprintf(mark, sizeof mark, "%s.held", std::getenv("PABAL_SLOW_DISK"));
        const bool is_held = symlink(".", mark) == 0;
        while (is_held && access(mark, F_OK) == 0) usleep(step_milliseconds * 1000);
    }
    errno = error;
}

// Returns true if the call has to fail. pabal uses preadv2 only with RWF_NOWAIT.
bool miss_page_cache(const char* function, const char* kind, long descriptor) {
    if (std::strcmp(kind, "read") != 0) return false;
    if (std::strcmp(function, "preadv2") != 0) {
        hold("one uncached", descriptor);
        return false;
    }
    if (delay_of("one uncached", static_cast<int>(descriptor)) == 0) return false;
    errno = EAGAIN;
    return true;
}

constexpr long page_bytes = 4096;
constexpr long piece_bytes = 128 << 10;

long uncached_bytes(int descriptor, long position, long size) {
    const long first = position / page_bytes * page_bytes;
    const long length = position + size - first;
    unsigned char resident[piece_bytes / page_bytes + 1] = {};
    void* mapped = mmap(nullptr, length, PROT_READ, MAP_SHARED, descriptor, first);
    if (mapped == MAP_FAILED || mincore(mapped, length, resident) != 0) std::abort();
    munmap(mapped, length);
    const auto is_missing = [](unsigned char page) { return (page & 1) == 0; };
    return std::count_if(resident, resident + (length - 1) / page_bytes + 1, is_missing) *
           page_bytes;
}

// Serves the threads in the order of their arrival.
void occupy_disk(long microseconds) {
    static std::mutex mutex;
    static std::condition_variable served;
    static long ticket_count = 0;
    static long served_count = 0;
    std::unique_lock<std::mutex> lock(mutex);
    const long ticket = ticket_count++;
    served.wait(lock, [ticket] { return served_count == ticket; });
    lock.unlock();
    usleep(microseconds);
    lock.lock();
    ++served_count;
    served.notify_all();
}

// Returns the errno of a read of these bytes, or 0.
int read_from_disk(int descriptor, long position, long size, bool may_wait) {
    struct stat status = {};
    if (fstat(descriptor, &status) != 0) return 0;
    char unreadable[40];
    std::snprintf(unreadable, sizeof unreadable, "unreadable %lu ", status.st_ino);
    const long bad = delay_of(unreadable, descriptor);
    if (bad > 0 && position <= bad && bad < position + size) return may_wait ? EIO : EAGAIN;
    const long milliseconds = delay_of("cold", descriptor) + delay_of("one cold", descriptor);
    if (milliseconds == 0) return 0;
    posix_fadvise(descriptor, 0, 0, POSIX_FADV_RANDOM);  // Reading ahead would cost nothing.
    const long end = std::min<long>(position + size, status.st_size);
    for (long at = position; at < end; at += piece_bytes) {
        const long bytes = uncached_bytes(descriptor, at, std::min(piece_bytes, end - at));
        if (bytes > 0 && !may_wait) return EAGAIN;
        if (bytes == 0) continue;
        hold("one cold", descriptor);
        occupy_disk(bytes * milliseconds * 1000 >> 20);
        readahead(descriptor, at, std::min(piece_bytes, end - at));
    }
    return 0;
}

// Returns true if the call has to fail.
bool fails_to_read(const char* function, long a, long b, long c, long d) {
    int error = 0;
    if (std::strcmp(function, "preadv2") == 0) {
        error = read_from_disk(a, d, reinterpret_cast<const iovec*>(b)->iov_len, false);
    } else if (std::strncmp(function, "pread", 5) == 0) {
        error = read_from_disk(a, d, c, true);
    } else if (std::strncmp(function, "sendfile", 8) == 0 && c != 0) {
        error = read_from_disk(b, *reinterpret_cast<const off_t*>(c), d, true);
    }
    if (error != 0) errno = error;
    return error != 0;
}

}  // namespace

// Each of these functions takes at most five integers or pointers, which are passed in registers.
#define SLOW(function, kind, descriptor)                                          \
    extern "C" long slow_##function(long, long, long, long, long) asm(#function); \
    long slow_##function(long a, long b, long c, long d, long e) {                \
        static void* const next = dlsym(RTLD_NEXT, #function);                    \
        block(kind, descriptor);                                                  \
        hold("one " kind, descriptor);                                            \
        if (miss_page_cache(#function, kind, descriptor)) return -1;              \
        if (fails_to_read(#function, a, b, c, d)) return -1;                      \
        return reinterpret_cast<decltype(&slow_##function)>(next)(a, b, c, d, e); \
    }

SLOW(fsync, "sync", a)
SLOW(fdatasync, "sync", a)
SLOW(syncfs, "sync", a)
SLOW(write, "write", a)
SLOW(pwrite64, "write", a)
SLOW(pwritev, "write", a)
SLOW(pread, "read", a)
SLOW(pread64, "read", a)
SLOW(preadv2, "read", a)
SLOW(sendfile, "read", b)
SLOW(sendfile64, "read", b)
