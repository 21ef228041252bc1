#include "os/socket_owner.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <sys/socket.h>
#include <unistd.h>
#if defined(__APPLE__)
#include <libproc.h>
#endif

#include <algorithm>
#include <array>
#include <charconv>
#include <fstream>
#include <string>
#include <vector>

namespace pabal::os {
namespace {

// Asks the newest processes first, since a test starts its application last.
std::int32_t first_process(std::vector<int> processes, std::int32_t likely,
                           const std::function<bool(int)>& has_socket) {
    if (has_socket(likely)) return likely;
    std::ranges::sort(processes, std::greater());
    const auto found = std::ranges::find_if(processes, has_socket);
    return found == processes.end() ? 0 : *found;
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

bool is_own_connection(const PortFilter& is_wanted) {
    const auto port = [](int descriptor, auto get_address) -> std::uint16_t {
        sockaddr_in6 address{};  // Both families have their port at the same position.
        socklen_t size = sizeof address;
        get_address(descriptor, reinterpret_cast<sockaddr*>(&address), &size);
        const bool has_port = address.sin6_family == AF_INET || address.sin6_family == AF_INET6;
        return has_port ? ntohs(address.sin6_port) : 0;
    };
    const std::vector<int> descriptors = numbered_entries("/proc/self/fd");
    return std::any_of(descriptors.rbegin(), descriptors.rend(), [&](int descriptor) {
        const std::uint16_t own = port(descriptor, getsockname);
        return own != 0 && is_wanted(own, port(descriptor, getpeername));
    });
}

// Returns what the descriptors of the connection link to in /proc; nothing if it is closed.
std::string socket_link(const PortFilter& is_wanted) {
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
                return "socket:[" + columns[9] + "]";
            std::getline(table, columns[0]);
        }
    }
    return "";
}

bool has_link(int process, const std::string& link) {
    const std::string directory = "/proc/" + std::to_string(process) + "/fd/";
    return std::ranges::any_of(numbered_entries(directory), [&](int descriptor) {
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
    const auto processes = listed_by<int>(
        [](void* into, int bytes) { return proc_listpids(PROC_ALL_PIDS, 0, into, bytes); });
    return first_process(processes, likely,
                         [&](int process) { return has_connection(process, is_wanted); });
#else
    // The kernel's table also has the closed connections of the last minute, so it is slow to read.
    if (likely == getpid() && is_own_connection(is_wanted)) return likely;
    const std::string link = socket_link(is_wanted);
    if (link.empty()) return 0;
    return first_process(numbered_entries("/proc"), likely,
                         [&](int process) { return has_link(process, link); });
#endif
}

}  // namespace pabal::os
