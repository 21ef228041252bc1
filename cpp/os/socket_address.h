// Network addresses in the form of the kernel's functions.
#pragma once

#include <sys/socket.h>

#include <vector>

#include "base/result.h"
#include "io/network.h"

namespace pabal::os {

struct SocketAddress {
    sockaddr_storage storage = {};
    socklen_t length = sizeof(sockaddr_storage);

    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
    sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
    int family() const { return storage.ss_family; }
    // Returns an IPv4 address for one that is mapped to IPv6.
    io::Address address() const;
};

enum class Purpose { listen, connect };

// Parses an address without blocking. Returns nothing if `address.host` is a name.
std::vector<SocketAddress> parse_address(const io::Address& address, Purpose purpose);
// Resolves an address or a name. Blocks. The error does not repeat the address.
IoResult<std::vector<SocketAddress>> resolve(const io::Address& address, Purpose purpose);

io::Address local_address(int socket);

}  // namespace pabal::os
