// A preloaded library that moves the wall clock of its process by the seconds in the file that
// CLOCK_ERROR_FILE names. The file holds one native 64-bit number, and may change.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <ctime>

namespace {

const volatile std::int64_t* map_error() {
    const char* path = secure_getenv("CLOCK_ERROR_FILE");
    if (path == nullptr) std::abort();
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    return static_cast<std::int64_t*>(
        mmap(nullptr, sizeof(std::int64_t), PROT_READ, MAP_SHARED, file, 0));
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock_id, timespec* tp) noexcept {
    static const volatile std::int64_t* const error_seconds = map_error();
    const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock_id, tp));
    if (clock_id == CLOCK_REALTIME) tp->tv_sec += *error_seconds;
    return result;
}
