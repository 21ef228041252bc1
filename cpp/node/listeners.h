// The sockets at which a node listens, from the start until the parts that serve them take them
// over. They are opened first, because the node registers with the ports that the system chose.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "io/ports.h"
#include "metadata/broker_config.h"
#include "node/advertised_host.h"
#include "node/private_listener.h"

namespace pabal::node {

struct BoundListener {
    metadata::ListenerConfig config;
    std::unique_ptr<io::Listener> listener;
    metadata::Endpoint advertised;  // With the chosen port.
};

struct Listeners {
    std::vector<BoundListener> kafka;  // In the order of the setting `listeners`.
    std::unique_ptr<io::Listener> metrics;
};

// An address that another process uses is an error, unless there is a list of `busy_ports`, as in a
// dry run. Then it is added to that list, and its listener is null.
Result<Listeners> open_listeners(io::Network& network, const metadata::BrokerConfig& config,
                                 const HostNames& names, std::vector<std::string>* busy_ports);

// Lets those in pabal.private.listeners admit only the users that `check_user` accepts, if it is
// set. `clock` must outlive the listeners.
Status make_listeners_private(Listeners* listeners, const metadata::BrokerConfig& config,
                              const CheckUser& check_user, io::Clock* clock, const Logger& log);

}  // namespace pabal::node
