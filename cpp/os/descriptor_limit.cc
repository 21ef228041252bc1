#include "os/descriptor_limit.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <unistd.h>

#include <algorithm>
#include <climits>

namespace pabal::os {
namespace {

// Some containers allow a billion. Child processes inherit the limit, and some loop up to it.
constexpr rlim_t highest_raised_limit = 1 << 20;
constexpr int reserved_descriptor_count = 128;

int reserve_of(int limit) {
    return std::min(reserved_descriptor_count, limit / 4);
}

}  // namespace

void raise_descriptor_limit() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, highest_raised_limit));
    setrlimit(RLIMIT_NOFILE, &limit);  // If it is refused, the broker works within the old limit.
}

int descriptor_limit() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1024;
    return static_cast<int>(std::min<rlim_t>(limit.rlim_cur, INT_MAX));
}

bool is_too_high_for_connection(int descriptor) {
    const int limit = descriptor_limit();
    return descriptor >= limit - reserve_of(limit);
}

bool is_too_high_for_cache(int descriptor) {
    const int limit = descriptor_limit();
    return descriptor >= limit - reserve_of(limit) / 2;
}

int spare_low_number(int descriptor) {
    if (descriptor < FD_SETSIZE / 4 || descriptor >= FD_SETSIZE) return descriptor;
    const int moved = fcntl(descriptor, F_DUPFD_CLOEXEC, FD_SETSIZE);
    if (moved < 0) return descriptor;
    const bool fits = !is_too_high_for_connection(moved);
    ::close(fits ? descriptor : moved);
    return fits ? moved : descriptor;
}

}  // namespace pabal::os
