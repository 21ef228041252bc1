#include "os/socket_owner.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <sys/socket.h>
#include <unistd.h>
#if defined(__APPLE__)
#include <libproc.h>
#else
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#endif

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "os/socket_address.h"

namespace pabal::os {
namespace {

// A client opens several connections, so the last owner is asked first. Of the others, the newest
// come first, since a test starts its application last.
std::int32_t first_process(const std::function<std::vector<int>()>& list_all, std::int32_t likely,
                           const std::function<bool(int)>& has_socket) {
    static std::atomic<std::int32_t> last_owner = 0;
    if (const std::int32_t last = last_owner; last != 0 && has_socket(last)) return last;
    if (has_socket(likely)) return likely;
    std::vector<int> processes = list_all();
    std::ranges::sort(processes, std::greater());
    const auto found = std::ranges::find_if(processes, has_socket);
    return last_owner = found == processes.end() ? 0 : *found;
}

#if defined(__APPLE__)

// Calls a function of libproc, which returns a size in bytes, first without a buffer.
template <class Entry, class List>
std::vector<Entry> listed_by(const List& list) {
    const auto count = [](int bytes) {
        return static_cast<std::size_t>(std::max(bytes, 0)) / sizeof(Entry);
    };
    std::vector<Entry> entries(2 * count(list(nullptr, 0)) + 1);
    entries.resize(count(list(entries.data(), static_cast<int>(entries.size() * sizeof(Entry)))));
    return entries;
}

bool has_connection(int process, const PortFilter& is_wanted) {
    const auto descriptors = listed_by<proc_fdinfo>([&](void* into, int bytes) {
        return proc_pidinfo(process, PROC_PIDLISTFDS, 0, into, bytes);
    });
    return std::ranges::any_of(descriptors, [&](const proc_fdinfo& descriptor) {
        socket_fdinfo info{};
        const in_sockinfo& ports = info.psi.soi_proto.pri_tcp.tcpsi_ini;
        return descriptor.proc_fdtype == PROX_FDTYPE_SOCKET &&
               proc_pidfdinfo(process, descriptor.proc_fd, PROC_PIDFDSOCKETINFO, &info,
                              sizeof info) > 0 &&
               info.psi.soi_kind == SOCKINFO_TCP &&
               is_wanted(ntohs(static_cast<std::uint16_t>(ports.insi_lport)),
                         ntohs(static_cast<std::uint16_t>(ports.insi_fport)));
    });
}

#else

// Returns the entries of a directory of /proc whose names are numbers.
std::vector<int> numbered_entries(const std::string& path) {
    std::vector<int> numbers;
    DIR* directory = opendir(path.c_str());
    if (directory == nullptr) return numbers;
    while (const dirent* entry = readdir(directory)) {
        const std::string_view name = entry->d_name;
        int number = 0;
        if (std::from_chars(name.data(), name.data() + name.size(), number).ec == std::errc())
            numbers.push_back(number);
    }
    closedir(directory);
    return numbers;
}

union SocketName {
    sockaddr_in6 v6;
    sockaddr_in v4;
    sockaddr any;

    std::uint16_t port() const { return ntohs(v6.sin6_port); }  // The same in both families.
    void copy_host(void* into) const {
        if (any.sa_family == AF_INET) {
            std::memcpy(into, &v4.sin_addr, sizeof v4.sin_addr);
        } else {
            std::memcpy(into, &v6.sin6_addr, sizeof v6.sin6_addr);
        }
    }
};

struct ConnectionEnds {
    SocketName client;
    SocketName server;
    bool is_own_client;
};

// Finds the connection among the descriptors of this process, which has accepted it.
std::optional<ConnectionEnds> own_connection(const PortFilter& is_wanted) {
    // New descriptors get the lowest free numbers, so hardly any follows a gap of this length.
    constexpr int longest_gap = 64;
    std::optional<ConnectionEnds> accepted;
    for (int descriptor = 0, last_open = 0; descriptor < last_open + longest_gap; ++descriptor) {
        SocketName own{};
        SocketName peer{};
        socklen_t size = sizeof peer;
        if (getpeername(descriptor, &peer.any, &size) == 0 || errno != EBADF)
            last_open = descriptor;
        if (peer.any.sa_family != AF_INET && peer.any.sa_family != AF_INET6) continue;
        getsockname(descriptor, &own.any, &size);
        if (is_wanted(own.port(), peer.port())) return ConnectionEnds{own, peer, true};
        if (is_wanted(peer.port(), own.port())) accepted = ConnectionEnds{peer, own, false};
    }
    return accepted;
}

// Asks the kernel for the socket that has the address `own` and is connected to `peer`, or else
// listens at `own`; see sock_diag(7). Some sandboxes refuse.
IoResult<inet_diag_msg> find_socket(const SocketName& own, const SocketName& peer) {
    constexpr std::uint32_t loopback_interface = 1;
    struct {
        nlmsghdr header;
        inet_diag_req_v2 body;
    } request{};
    request.header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0};
    request.body.sdiag_family = static_cast<std::uint8_t>(own.any.sa_family);
    request.body.sdiag_protocol = IPPROTO_TCP;
    inet_diag_sockid& id = request.body.id;
    id.idiag_sport = htons(own.port());
    id.idiag_dport = htons(peer.port());
    own.copy_host(id.idiag_src);
    peer.copy_host(id.idiag_dst);
    id.idiag_if = loopback_interface;  // Otherwise a socket could hide by binding to it.
    std::ranges::fill(id.idiag_cookie, INET_DIAG_NOCOOKIE);
    struct {
        nlmsghdr header;
        inet_diag_msg body;
    } response{};
    const int kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (kernel < 0) return IoError{errno, "cannot ask the kernel about sockets"};
    const bool is_answered = send(kernel, &request, sizeof request, 0) > 0 &&
                             recv(kernel, &response, sizeof response, MSG_DONTWAIT) > 0;
    close(kernel);
    if (!is_answered || response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return IoError{ENOENT, "the kernel names no such socket"};
    return response.body;
}

SocketName socket_name_of(const io::Address& address) {
    SocketName name{};
    const std::vector<SocketAddress> parsed = parse_address(address, Purpose::connect);
    if (!parsed.empty()) std::memcpy(&name, parsed.front().get(), sizeof name);
    return name;
}

// Finds a socket's inode in the table of all connections, which is slow. "0" for a closed one.
std::string listed_inode(const PortFilter& is_wanted) {
    const auto port = [](const std::string& address) {
        std::uint16_t number = 0;
        std::from_chars(&address[address.find(':') + 1], address.data() + address.size(), number,
                        16);
        return number;
    };
    // The kernel may leave a line out if the table changes while it is read.
    for (const char* name : {"tcp", "tcp6", "tcp", "tcp6"}) {
        std::ifstream table(std::string("/proc/net/") + name);
        std::array<std::string, 10> columns;  // The last one is the inode.
        while (table) {
            for (std::string& column : columns) table >> column;
            if (table && columns[9] != "0" && is_wanted(port(columns[1]), port(columns[2])))
                return columns[9];
            std::getline(table, columns[0]);
        }
    }
    return "0";
}

bool has_link(int process, const std::string& link) {
    const std::string directory = "/proc/" + std::to_string(process) + "/fd/";
    const std::vector<int> descriptors = numbered_entries(directory);
    return std::any_of(descriptors.rbegin(), descriptors.rend(), [&](int descriptor) {
        std::array<char, 64> target{};
        const std::string path = directory + std::to_string(descriptor);
        return readlink(path.c_str(), target.data(), target.size() - 1) > 0 &&
               link == target.data();
    });
}

#endif

}  // namespace

std::int32_t socket_owner(const PortFilter& is_wanted, std::int32_t likely) {
#if defined(__APPLE__)
    const auto processes = [] {
        return listed_by<int>(
            [](void* into, int bytes) { return proc_listpids(PROC_ALL_PIDS, 0, into, bytes); });
    };
    return first_process(processes, likely,
                         [&](int process) { return has_connection(process, is_wanted); });
#else
    const auto ends = own_connection(is_wanted);
    if (ends && ends->is_own_client) return getpid();
    const auto known = ends ? find_socket(ends->client, ends->server) : IoError{};
    const std::string inode =
        known.ok() ? std::to_string(known->idiag_inode) : listed_inode(is_wanted);
    if (inode == "0") return 0;
    const std::string link = "socket:[" + inode + "]";
    return first_process([] { return numbered_entries("/proc"); }, likely,
                         [&](int process) { return has_link(process, link); });
#endif
}

IoStatus check_socket_user([[maybe_unused]] const io::Address& local,
                           [[maybe_unused]] const io::Address& peer) {
#if !defined(__APPLE__)
    // What a client has sent can still be read after it has gone, when it has no user any more.
    const IoError gone{ECONNRESET, "the client has closed its connection"};
    const SocketName server = socket_name_of(local);
    const SocketName client = socket_name_of(peer);
    const auto found = find_socket(client, server);
    if (found.ok() && found->idiag_state != TCP_LISTEN) {
        if (found->idiag_inode == 0) return gone;
        if (found->idiag_uid == 0 || found->idiag_uid == geteuid()) return {};
        return IoError{EACCES, "it belongs to user " + std::to_string(found->idiag_uid)};
    }
    if (!found.ok() && (found.error().errno_value == EMFILE || found.error().errno_value == ENFILE))
        return found.error();
    // A reset leaves only the listener.
    const auto accepted = find_socket(server, client);
    if (accepted.ok() && accepted->idiag_state == TCP_LISTEN) return gone;
#endif
    return {};
}

}  // namespace pabal::os
