// Asks the operating system which process or user of this machine has opened a TCP connection.
#pragma once

#include <cstdint>
#include <functional>

#include "base/exported.h"
#include "base/result.h"
#include "io/network.h"

namespace pabal::os {

// Accepts a connection by its own port and that of its peer.
using PortFilter = std::function<bool(std::uint16_t own, std::uint16_t peer)>;

// Returns the id of a process that has such a connection; `likely` is asked first. Returns 0 if the
// connection is closed, or belongs to another user, machine or container.
std::int32_t socket_owner(const PortFilter& is_wanted, std::int32_t likely);

// Checks that the user of this process or root has opened a connection that this process has
// accepted. Another user gets EACCES, and other errors mean that it is too late to ask. Succeeds
// if the system names no user: outside of Linux, in some sandboxes, and for other machines.
PABAL_EXPORTED IoStatus check_socket_user(const io::Address& local, const io::Address& peer);

}  // namespace pabal::os
