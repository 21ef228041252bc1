#include "os/descriptor_limit.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>

namespace pabal::os {
namespace {

// Some containers allow a billion. Child processes inherit the limit, and some loop up to it.
constexpr rlim_t highest_raised_limit = 1 << 20;
constexpr int reserved_descriptor_count = 128;

int reserve_of(int limit) {
    return std::clamp(reserved_descriptor_count, limit / 16, limit / 4);
}

}  // namespace

void raise_descriptor_limit() {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    const rlim_t present = limit.rlim_cur;
    // macOS reports no hard limit, but refuses more than its kernel allows a process.
    limit.rlim_cur = std::min(limit.rlim_max, highest_raised_limit);
    while (limit.rlim_cur > present && setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur /= 2;
}

int descriptor_limit() {
    return getdtablesize();  // On macOS, getrlimit may report more than the kernel grants.
}

bool is_too_high_for_connection(int descriptor) {
    const int limit = descriptor_limit();
    return descriptor >= limit - reserve_of(limit);
}

bool is_too_high_for_cache(int descriptor) {
    const int limit = descriptor_limit();
    return descriptor >= limit - reserve_of(limit) * 3 / 4;
}

bool is_too_high_for_node(int descriptor) {
    const int limit = descriptor_limit();
    return descriptor >= limit - reserve_of(limit) / 4;
}

IoError descriptor_shortage() {
    return IoError{EMFILE, "the process has reached its limit of " +
                               std::to_string(descriptor_limit()) +
                               " open files; raise it with ulimit -n or LimitNOFILE"};
}

IoStatus check_descriptors_for_clients() {
    const int next = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    const bool is_short = next < 0 ? errno == EMFILE : is_too_high_for_connection(next);
    if (next >= 0) ::close(next);
    if (is_short) return descriptor_shortage();
    return {};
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
