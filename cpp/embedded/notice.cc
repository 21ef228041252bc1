#include "embedded/notice.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <system_error>
#ifdef __linux__
#include <sys/eventfd.h>
#endif

namespace pabal::embedded {

Notice::Notice() {
    const char* failure = "cannot open a descriptor for the client";
#ifdef __linux__
    read_ = write_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (read_ < 0) throw std::system_error(errno, std::generic_category(), failure);
#else
    int ends[2] = {-1, -1};
    if (::pipe(ends) != 0) throw std::system_error(errno, std::generic_category(), failure);
    for (const int end : ends) {
        ::fcntl(end, F_SETFL, O_NONBLOCK);
        ::fcntl(end, F_SETFD, FD_CLOEXEC);
    }
    read_ = ends[0];
    write_ = ends[1];
#endif
}

Notice::~Notice() {
    ::close(read_);
    if (write_ != read_) ::close(write_);
}

void Notice::ring() {
    const std::uint64_t one = 1;
    // If the pipe is full, the descriptor is readable anyway.
    [[maybe_unused]] const auto written = ::write(write_, &one, sizeof one);
}

void Notice::clear() {
    std::uint64_t count = 0;
    while (::read(read_, &count, sizeof count) > 0) {
        if (read_ == write_) break;
    }
}

}  // namespace pabal::embedded
