// A library for LD_PRELOAD that widens the windows between threads, by short random delays before
// and after some kinds of calls. The symbolic link $PABAL_DELAYS lists the slow kinds, such as
// "pool rename,shard open". "pool" means the threads of the disk pools, and "shard" all others.
#include <dlfcn.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <random>
#include <string_view>

namespace {

constexpr unsigned longest_delay_microseconds = 20'000;
// One call in so many is delayed. A shard makes more calls, and all its clients wait for it.
constexpr unsigned pool_odds = 2;
constexpr unsigned shard_odds = 10;

bool is_on_pool() {
    char buffer[16] = {};
    prctl(PR_GET_NAME, buffer);
    const std::string_view name(buffer);
    return name == "pabal-disk" || name == "pabal-flush" || name == "pabal-metadata" ||
           name == "pabal-read";
}

bool is_listed(std::string_view kind) {
    char kinds[256] = {};
    const char* link = std::getenv("PABAL_DELAYS");
    return link && readlink(link, kinds, sizeof kinds - 1) > 0 &&
           std::string_view(kinds).find(kind) != std::string_view::npos;
}

void delay(std::string_view pool_kind, std::string_view shard_kind) {
    const int error = errno;
    thread_local std::minstd_rand random(static_cast<unsigned>(gettid()));
    const bool on_pool = is_on_pool();
    if (random() % (on_pool ? pool_odds : shard_odds) == 0 &&
        is_listed(on_pool ? pool_kind : shard_kind))
        usleep(static_cast<useconds_t>(random() % longest_delay_microseconds));
    errno = error;
}

}  // namespace

// Each of these functions takes at most six integers or pointers, which are passed in registers.
#define DELAYED(function, kind)                                                            \
    extern "C" long delayed_##function(long, long, long, long, long, long) asm(#function); \
    long delayed_##function(long a, long b, long c, long d, long e, long f) {              \
        static const auto next =                                                           \
            reinterpret_cast<decltype(&delayed_##function)>(dlsym(RTLD_NEXT, #function));  \
        delay("pool " kind, "shard " kind);                                                \
        const long result = next(a, b, c, d, e, f);                                        \
        delay("pool " kind, "shard " kind);                                                \
        return result;                                                                     \
    }

DELAYED(open, "open")
DELAYED(open64, "open")
DELAYED(opendir, "open")
DELAYED(close, "close")
DELAYED(stat, "stat")
DELAYED(stat64, "stat")
DELAYED(rename, "rename")
DELAYED(unlinkat, "remove")
DELAYED(pread, "read")
DELAYED(pread64, "read")
DELAYED(preadv2, "read")
DELAYED(sendfile, "read")
DELAYED(pwritev, "write")
DELAYED(ftruncate, "write")
DELAYED(fsync, "sync")
DELAYED(fdatasync, "sync")
// This lock orders the opening of files with their renaming and removal (os/open_files.h).
DELAYED(pthread_rwlock_rdlock, "lock")
DELAYED(pthread_rwlock_wrlock, "lock")
