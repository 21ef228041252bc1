// Several quorum nodes on simulated machines. Each has a listener that supports only the requests
// between quorum nodes.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "io/gate.h"
#include "runtime/quorum/quorum.h"
#include "sim/machine.h"

namespace pabal::runtime {

class QuorumCluster {
public:
    explicit QuorumCluster(std::uint64_t seed = 1);
    ~QuorumCluster();

    // Adds a machine with an empty disk; `change` may modify the node's options.
    void add_node(int id, std::function<void(QuorumOptions&)> change = {});
    // Formats the node as the only initial voter, like kafka-storage.
    void format_standalone(int id) { format(id, {id}); }
    void format(int id, const std::vector<int>& initial_voters);
    // Gives access to the files of a node that does not run.
    void use_disk(int id, const std::function<void(io::Disk&)>& action);
    // Replaces the disk with an empty one, with another directory id.
    void replace_disk(int id);
    // The node uses another port from its next start on.
    void move(int id, std::uint16_t port);
    io::Address address_of(int id);
    // The options of the node's next start.
    void change(int id, std::function<void(QuorumOptions&)> change);

    Status start(int id);
    void stop(int id);
    void kill(int id, sim::Death death = sim::Death::killed);

    Quorum& quorum(int id);
    DirectoryId directory(int id);
    sim::Network& network() { return network_; }
    sim::Disk& disk(int id);
    Instant now() const { return scheduler_.now(); }

    // The node that leads in the highest epoch, or -1.
    int leader();
    int wait_for_leader();
    bool wait(const std::function<bool()>& done, Duration limit = Duration::seconds(20));
    // Writes a record through the leader; returns its offset when all running nodes have committed
    // it.
    Offset write();
    bool all_have(Offset offset);
    // Of everything below `end`.
    void take_snapshot(int id, Offset end);
    std::vector<int> voters(int id);

    bool resign_if_deserted(int id);
    ErrorCode fetch_snapshot(int at, metadata::SnapshotId id);
    ErrorCode add_voter(int at, int id);
    ErrorCode remove_voter(int at, int id);

private:
    struct Node;

    Node& node(int id);
    void end(Node& node);
    void run(Node& node, std::function<io::Task<void>()> work);

    sim::Scheduler scheduler_;
    sim::Network network_;
    std::map<int, std::unique_ptr<Node>> nodes_;
    std::uint8_t disks_ = 0;
};

}  // namespace pabal::runtime
