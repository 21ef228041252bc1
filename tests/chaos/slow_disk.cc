// A library for LD_PRELOAD that blocks a thread in its calls on some files, as a sick disk does.
// While the symbolic link $PABAL_SLOW_DISK reads "KIND MILLISECONDS PATTERN", each sync, write or
// read of a file whose path matches that glob takes so long. If the kind begins with "one ", only
// the call that creates the link $PABAL_SLOW_DISK.held waits, until that link is removed. The kind
// "one uncached" holds a read like "one read", but a read that must not wait fails with EAGAIN.
#include <dlfcn.h>
#include <fnmatch.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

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

}  // namespace

// Each of these functions takes at most five integers or pointers, which are passed in registers.
#define SLOW(function, kind, descriptor)                                          \
    extern "C" long slow_##function(long, long, long, long, long) asm(#function); \
    long slow_##function(long a, long b, long c, long d, long e) {                \
        static void* const next = dlsym(RTLD_NEXT, #function);                    \
        block(kind, descriptor);                                                  \
        hold("one " kind, descriptor);                                            \
        if (miss_page_cache(#function, kind, descriptor)) return -1;              \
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
