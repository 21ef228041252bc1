#include "os/host_name.h"

#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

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

}  // namespace pabal::os
