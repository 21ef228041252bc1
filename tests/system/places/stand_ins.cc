// A library for LD_PRELOAD that notes calls in the file $CALLS: "s" for a sync, and "k" for keys
// that go to the kernel's TLS. Its kernel accepts the TLS layer. With $KERNEL_TLS=shown, a socket
// then reports that layer, and refuses the keys. Otherwise it ignores both, as gVisor does.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>

namespace {

int note(char call) {
    static const int file = open(std::getenv("CALLS"), O_WRONLY | O_APPEND | O_CLOEXEC);
    return write(file, &call, 1) == 1 ? 0 : -1;
}

bool shows_tls() {
    const char* kernel = std::getenv("KERNEL_TLS");
    return kernel != nullptr && kernel == std::string_view("shown");
}

bool is_layer(int level, int option) {
    return level == IPPROTO_TCP && option == TCP_ULP;
}

}  // namespace

// The parameters of the C library's declarations have reserved names.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)

extern "C" int fsync(int /*file*/) {
    return note('s');
}

extern "C" int fdatasync(int /*file*/) {
    return note('s');
}

extern "C" int syncfs(int /*file*/) noexcept {
    return note('s');
}

extern "C" int setsockopt(int socket, int level, int option, const void* value,
                          socklen_t size) noexcept {
    if (is_layer(level, option)) return 0;
    if (level != SOL_TLS)
        return static_cast<int>(syscall(SYS_setsockopt, socket, level, option, value, size));
    note('k');
    errno = ENOPROTOOPT;
    return shows_tls() ? -1 : 0;
}

extern "C" int getsockopt(int socket, int level, int option, void* value,
                          socklen_t* size) noexcept {
    if (!is_layer(level, option) || !shows_tls())
        return static_cast<int>(syscall(SYS_getsockopt, socket, level, option, value, size));
    *size = sizeof "tls";
    std::memcpy(value, "tls", *size);
    return 0;
}

// NOLINTEND(readability-inconsistent-declaration-parameter-name)
