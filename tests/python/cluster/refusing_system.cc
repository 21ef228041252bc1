// A library for LD_PRELOAD that lets chosen calls for a resource of the system fail.
#include <dlfcn.h>

#include <atomic>
#include <cerrno>
#include <cstring>

namespace {

char chosen_function[32];
std::atomic<long> granted_count;  // Calls that still succeed. Negative after the first refusal.
std::atomic<long> refused_count;

bool is_refused(const char* function) {
    if (refused_count == 0 || std::strcmp(function, chosen_function) != 0) return false;
    const long left = --granted_count;
    return left < 0 && -left <= refused_count;
}

}  // namespace

// Lets `granted` calls of `function` succeed, and the next `refused` ones fail.
extern "C" void refuse(const char* function, long granted, long refused) {
    std::strncpy(chosen_function, function, sizeof chosen_function - 1);
    granted_count = granted;
    refused_count = refused;
}

// Returns whether a call was refused.
extern "C" int stop_refusing() {
    refused_count = 0;
    return granted_count < 0 ? 1 : 0;
}

// Each of these functions takes at most six integers or pointers, which are passed in registers.
#define REFUSABLE(function, condition, error, result)                                        \
    extern "C" long refusable_##function(long, long, long, long, long, long) asm(#function); \
    long refusable_##function(long a, long b, long c, long d, long e, long f) {              \
        if ((condition) && is_refused(#function)) {                                          \
            errno = (error);                                                                 \
            return (result);                                                                 \
        }                                                                                    \
        void* real = dlsym(RTLD_NEXT, #function);                                            \
        return reinterpret_cast<decltype(&refusable_##function)>(real)(a, b, c, d, e, f);    \
    }

REFUSABLE(accept4, true, EMFILE, -1)
REFUSABLE(epoll_create1, true, EMFILE, -1)
REFUSABLE(epoll_ctl, static_cast<int>(b) == 1, ENOSPC, -1)  // Only EPOLL_CTL_ADD needs memory.
REFUSABLE(eventfd, true, EMFILE, -1)
REFUSABLE(memfd_create, true, ENOSYS, -1)
REFUSABLE(mmap, static_cast<int>(e) >= 0, ENOMEM, -1)  // Only mappings of files.
REFUSABLE(open, true, EMFILE, -1)
REFUSABLE(opendir, true, EMFILE, 0)
REFUSABLE(pipe2, true, EMFILE, -1)
REFUSABLE(pthread_create, true, EAGAIN, EAGAIN)
REFUSABLE(socket, true, EMFILE, -1)
REFUSABLE(timerfd_create, true, EMFILE, -1)
