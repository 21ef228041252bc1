// All ports of one node on this machine: its shards, each with network, disk and access to the
// store. Owned by the code that starts the node, and outlives the node. `kill` ends the node like a
// SIGKILL ends a process: everything written so far stays, and nothing else happens.
//
// To shut down, and after a kill, first stop the node on the shard, so that all its coroutines end.
// Then destroy the node, then this object.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "io/ports.h"
#include "os/disk.h"
#include "os/network.h"
#include "os/power.h"
#include "os/shard.h"

namespace pabal::os {

class Machine;

class NodePorts {
public:
    using OpenStore =
        std::function<IoResult<std::unique_ptr<io::Store>>(const std::string& directory)>;

    // Starts the first shard's thread, which is called `name`. Stores from `open_store` must lose
    // unflushed rebuildable writes when they are destroyed (see kv/).
    NodePorts(std::string name, std::shared_ptr<PolicyTime> policy_time, OpenStore open_store,
              std::uint64_t seed = random_seed());
    ~NodePorts();

    // Starts another shard. Must be called before the node starts.
    void add_shard();
    std::size_t shard_count() const { return shards_.size(); }
    // For use on that shard only.
    io::Ports& ports(std::size_t shard = 0) { return shards_[shard].ports; }
    Shard& shard(std::size_t shard = 0) { return shards_[shard].shard; }
    Network& network(std::size_t shard = 0) { return shards_[shard].network; }
    Disk& disk(std::size_t shard = 0) { return shards_[shard].disk; }

    // Disables all ports at once, whatever the shards are doing. kill() does this too, and then
    // closes the connections.
    void cut() { power_->cut(); }
    // Disables all ports at once: writes, syncs, sends and store writes fail with an error that
    // says so. Before it returns, all connections are reset and the listeners closed. May be called
    // from any thread and more than once.
    void kill();
    // Makes all later syncs and flushes succeed at once, for files that are about to be deleted.
    // May be called from any thread.
    void skip_syncs() { power_->skip_syncs(); }

    // Returns a seed from the operating system.
    static std::uint64_t random_seed();

private:
    struct ShardPorts {
        ShardPorts(const NodePorts& node, std::string name, Prng random);
        Shard shard;
        Network network;
        Disk disk;
        io::Ports ports;
    };

    std::shared_ptr<Machine> machine_;
    std::shared_ptr<Power> power_;
    std::string name_;
    std::shared_ptr<PolicyTime> policy_time_;
    OpenStore open_store_;
    std::deque<ShardPorts> shards_;
};

}  // namespace pabal::os
