// Checks which cluster and node a new connection has reached: an address can pass to another
// server, and DNS may still return it for a while. If the peer cannot confirm its node id, the
// connection's session watches for denials instead.
// See docs/decisions/0075-a-connection-checks-its-peer.md.
#pragma once

#include <string>

#include "base/ids.h"
#include "rpc/connection.h"

namespace pabal::rpc {

struct Identity {
    std::string cluster_id;     // Empty if it is unknown.
    BrokerId node = no_broker;  // Any node will do, unless this is set.
};

struct ReachedBroker {
    enum class Node { unknown, expected, other };

    std::string cluster_id;  // Empty if the peer does not say.
    Node node = Node::unknown;
};

// Asks a broker whether it is the expected one (KIP-1242), and otherwise for its cluster.
io::Task<Result<ReachedBroker>> identify(Connection* connection, Identity expected,
                                         Instant deadline);

// Both return broker_not_available for another peer, and check nothing without a cluster id.
io::Task<Status> verify_broker(Connection* connection, Identity expected, Instant deadline);
io::Task<Status> verify_controller(Connection* connection, std::string cluster_id,
                                   Instant deadline);

Error other_cluster(const io::Address& address, const std::string& reached,
                    const std::string& expected);
Error other_broker(const io::Address& address, BrokerId expected);

}  // namespace pabal::rpc
