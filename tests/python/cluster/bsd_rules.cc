// A library for LD_PRELOAD that gives Linux the rules of BSD and macOS for ports, listeners and the
// limit of open files. It sees only this process's sockets, and only IPv4.
#include <dlfcn.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <cerrno>

namespace {

constexpr int most_open_files = 1000;  // kern.maxfilesperproc

#define REAL(function) reinterpret_cast<decltype(&function)>(dlsym(RTLD_NEXT, #function))

int refused(int error) {
    errno = error;
    return -1;
}

int state_of(int socket) {
    tcp_info info{};
    socklen_t size = sizeof info;
    return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_state : -1;
}

// Returns whether a socket has this port, and neither listens nor has ever been connected.
bool is_only_bound(const sockaddr* address) {
    const in_port_t port = reinterpret_cast<const sockaddr_in*>(address)->sin_port;
    if (address->sa_family != AF_INET || port == 0) return false;
    for (int socket = 0; socket < most_open_files; ++socket) {
        sockaddr_in own{}, peer{};
        socklen_t size = sizeof own;
        if (getsockname(socket, reinterpret_cast<sockaddr*>(&own), &size) != 0) continue;
        if (own.sin_family != AF_INET || own.sin_port != port) continue;
        if (state_of(socket) != TCP_CLOSE) continue;
        // Unlike getpeername, this also knows the peer of a connection that was reset.
        if (getsockopt(socket, SOL_SOCKET, SO_PEERNAME, &peer, &size) != 0) return true;
    }
    return false;
}

}  // namespace

// SO_REUSEADDR does not let two unconnected sockets have the same address.
extern "C" int bind(int socket, const sockaddr* address, socklen_t size) noexcept {
    return is_only_bound(address) ? refused(EADDRINUSE) : REAL(bind)(socket, address, size);
}

// A socket that is only bound drops requests for connections.
extern "C" int connect(int socket, const sockaddr* address, socklen_t size) {
    return is_only_bound(address) ? refused(ETIMEDOUT) : REAL(connect)(socket, address, size);
}

extern "C" int shutdown(int socket, int how) noexcept {
    return state_of(socket) == TCP_LISTEN ? refused(ENOTCONN) : REAL(shutdown)(socket, how);
}

// The kernel's limit applies even if the hard one is higher.
extern "C" int setrlimit(__rlimit_resource_t resource, const rlimit* limit) noexcept {
    if (resource == RLIMIT_NOFILE && limit->rlim_cur > most_open_files) return refused(EINVAL);
    return REAL(setrlimit)(resource, limit);
}
