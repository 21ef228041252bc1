// Asks the operating system which process of this machine has opened a TCP connection.
#pragma once

#include <cstdint>
#include <functional>

namespace pabal::os {

// Accepts a connection by its own port and that of its peer.
using PortFilter = std::function<bool(std::uint16_t own, std::uint16_t peer)>;

// Returns the id of a process that has such a connection; `likely` is asked first. Returns 0 if the
// connection is closed, or belongs to another user, machine or container.
std::int32_t socket_owner(const PortFilter& is_wanted, std::int32_t likely);

}  // namespace pabal::os
