// A listener that closes the connections of the machine's other users before anything is read from
// them, so that a port without logins gives away no more than a private log directory.
#pragma once

#include <functional>
#include <memory>

#include "base/log.h"
#include "base/result.h"
#include "io/clock.h"
#include "io/network.h"

namespace pabal::node {

// Fails if an accepted connection must be closed: with EACCES if it is that of another user.
using CheckUser = std::function<IoStatus(const io::Address& local, const io::Address& peer)>;

// `clock` must outlive the result.
std::unique_ptr<io::Listener> private_listener(std::unique_ptr<io::Listener> listener,
                                               CheckUser check_user, io::Clock* clock, Logger log);

}  // namespace pabal::node
