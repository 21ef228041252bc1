// A library to preload. For each sync of a commit journal, it appends the duration in nanoseconds
// to the file that COMMIT_TIMES names, as an integer of eight bytes.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

namespace {

bool is_journal(int descriptor) {
    const std::string link = "/proc/self/fd/" + std::to_string(descriptor);
    std::array<char, 4096> path;
    const ssize_t size = readlink(link.c_str(), path.data(), path.size());
    return size > 0 && std::string_view(path.data(), size).contains("/pabal-journal");
}

}  // namespace

extern "C" int fdatasync(int descriptor) {
    static const int times = open(std::getenv("COMMIT_TIMES"), O_WRONLY | O_APPEND | O_CLOEXEC);
    const bool is_timed = is_journal(descriptor);
    const auto began = std::chrono::steady_clock::now();
    const auto result = static_cast<int>(syscall(SYS_fdatasync, descriptor));
    const std::chrono::nanoseconds taken = std::chrono::steady_clock::now() - began;
    const std::int64_t count = taken.count();
    if (is_timed && result == 0 && write(times, &count, sizeof count) < 0) std::abort();
    return result;
}
