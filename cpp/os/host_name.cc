#include "os/host_name.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <set>

#include "os/socket_address.h"

namespace pabal::os {

std::string host_name() {
    char name[256] = {};
    if (gethostname(name, sizeof name - 1) != 0 || name[0] == '\0') return "localhost";
    return name;
}

std::optional<std::string> find_canonical_host_name() {
    const auto candidates = resolve({host_name()}, Purpose::connect);
    if (!candidates.ok()) return std::nullopt;
    const auto ipv4 = std::ranges::find(*candidates, AF_INET, &SocketAddress::family);
    const SocketAddress& own = ipv4 != candidates->end() ? *ipv4 : candidates->front();

    char name[NI_MAXHOST];
    const int error =
        getnameinfo(own.get(), own.length, name, sizeof name, nullptr, 0, NI_NAMEREQD);
    if (error == EAI_NONAME) return own.address().host;
    if (error != 0) return std::nullopt;
    const auto named = resolve({name}, Purpose::connect);
    if (!named.ok() && named.error().errno_value == EAGAIN) return std::nullopt;
    const bool leads_back =
        named.ok() && std::ranges::count(*named, own.address(), &SocketAddress::address) > 0;
    return leads_back ? std::string(name) : own.address().host;
}

std::optional<bool> is_own_host(const std::string& host) {
    const auto candidates = resolve({host}, Purpose::connect);
    ifaddrs* interfaces = nullptr;
    if (!candidates.ok() || getifaddrs(&interfaces) != 0) return std::nullopt;
    std::set<std::string> own;
    for (const ifaddrs* each = interfaces; each != nullptr; each = each->ifa_next) {
        const int family = each->ifa_addr != nullptr ? each->ifa_addr->sa_family : AF_UNSPEC;
        if (family != AF_INET && family != AF_INET6) continue;
        SocketAddress address;
        address.length = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
        std::memcpy(address.get(), each->ifa_addr, address.length);
        own.insert(address.address().host);
    }
    freeifaddrs(interfaces);
    return std::ranges::all_of(*candidates, [&own](const SocketAddress& candidate) {
        const std::string address = candidate.address().host;
        return address.starts_with("127.") || address == "0.0.0.0" || own.contains(address);
    });
}

}  // namespace pabal::os
