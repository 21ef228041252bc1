// The Network port on sockets. Owned by a node's ports; lives on one shard. Data is sent with
// sendmsg, together with small file ranges; large file ranges are sent with sendfile. Its streams
// and listeners must be closed before it is destroyed, at least by `reset_all`.
#pragma once

#include <memory>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "io/condition.h"
#include "io/network.h"

namespace pabal::os {

class Machine;
class Power;
class Shard;
class Socket;

class Network final : public io::Network {
public:
    Network(std::shared_ptr<Machine> machine, std::shared_ptr<const Power> power, Shard* shard);
    ~Network() override;

    // A host name is resolved within the call; addresses need no look-up.
    IoResult<std::unique_ptr<io::Listener>> listen(io::Address address) override;
    // The addresses of a name race each other, so that a dead one costs little time (RFC 8305).
    // While they are silent, the name is looked up again. While DNS is, its last answer is used.
    io::Task<IoResult<std::unique_ptr<io::Stream>>> connect(io::Address address,
                                                            Instant deadline) override;
    io::Task<IoStatus> call_library(std::function<void()> call, Instant deadline) override;

    // Resets all connections and closes all listeners.
    void reset_all();

    // The open sockets of this Network.
    struct Registry {
        std::unordered_map<Socket*, std::weak_ptr<Socket>> sockets;
        std::vector<io::Address> refusing_listeners;  // They close each new connection.
        std::unordered_set<std::string> resolved_hosts;
    };
    const std::shared_ptr<Registry>& registry() const { return registry_; }
    // Returns a socket on this network's shard for a connection that another shard has released.
    std::shared_ptr<Socket> adopt(int descriptor);

private:
    std::shared_ptr<Machine> machine_;
    std::shared_ptr<const Power> power_;
    Shard* shard_;
    std::shared_ptr<Registry> registry_;
    io::Condition library_calls_;  // Notified when one returns, and by `reset_all`.
};

// Ends the connections to these listeners of the process, also those that wait to be accepted. It
// needs no shard, and may be called from any thread; the owners still close their descriptors.
void shut_down_connections(const std::vector<io::Address>& listeners);

}  // namespace pabal::os
