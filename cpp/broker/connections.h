// The client connections of one shard, and the listeners that accept them. Applies
// ConnectionLimits, closes connections that were idle for
// connections.max.idle.ms, and closes all of them when the node stops. The first shard accepts and
// counts all connections and deals them out in turns. The functions from `serve` to `count` are
// called there, and act on all shards.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/connection.h"
#include "broker/connection_limits.h"
#include "io/condition.h"
#include "io/network.h"
#include "io/task.h"

namespace pabal::broker {

class Connections {
public:
    // Both arguments must outlive this object.
    Connections(Context* context, Dispatch* dispatch);
    ~Connections();
    Connections(const Connections&) = delete;
    Connections& operator=(const Connections&) = delete;

    // Starts to accept clients from `listener`.
    void serve(std::unique_ptr<io::Listener> listener, std::string name, ListenerRole role);
    // Stops accepting clients and reading requests, and answers the requests that were read.
    void stop();
    // Does the same for broker listeners only; controller listeners still serve the members of the
    // metadata quorum.
    void stop_clients();
    // Resets all connections and answers nothing.
    void reset();
    // Waits until all connections have ended. Returns false if the deadline passed first.
    io::Task<bool> ended(Instant deadline);

    // Calls `action` for each connection of this shard.
    void for_each(const std::function<void(Connection&)>& action);

    std::size_t count() const { return limits_.count(); }
    const ByteBudget& budget() const { return budget_; }
    std::size_t request_bytes() const {
        return budget_.reserved_bytes() + node_budget_.reserved_bytes();
    }

    io::Siblings<Connections> siblings{this};

private:
    enum class Phase { serving, clients_stopped, stopped, reset };
    struct Accepting {
        std::unique_ptr<io::Listener> listener;
        std::string name;
        ListenerRole role;
    };

    io::Task<void> accept_from(Accepting* accepting);
    io::Task<void> serve_connection(std::unique_ptr<Connection> connection, io::ShardId shard);
    // Serves a connection on this shard until it ends or wants to move.
    io::Task<std::optional<io::ShardId>> host(Connection* connection);
    void admit(std::unique_ptr<io::Stream> stream, const Accepting& accepting);
    bool lacks_descriptors();
    // Resets the oldest of `strangers_` if there are too many. Returns whether it did.
    bool limit_strangers();
    bool stops(ListenerRole role) const {
        return phase_ >= (role == ListenerRole::broker ? Phase::clients_stopped : Phase::stopped);
    }
    // Enters a later phase, on all shards.
    void enter(Phase phase);
    void apply_phase(Connection& connection) const;
    void note_end();
    void arm_sweep();
    void sweep();

    Context* context_;
    ByteBudget budget_;  // Of clients.
    ByteBudget node_budget_;
    std::size_t produce_bytes_ = 0;
    FrameBuffers frame_buffers_;
    ConnectionShared shared_;
    Duration max_idle_;
    std::vector<std::unique_ptr<Accepting>> listeners_;
    std::size_t accepting_count_ = 0;                   // Running calls of accept_from.
    std::map<std::uint64_t, Connection*> connections_;  // On this shard.
    ConnectionLimits limits_{context_};
    // The connections that hold a descriptor of nodes, and may still turn out to be clients.
    std::vector<std::uint64_t> strangers_;
    LogLimit shortage_warnings_{1, Duration::seconds(10)};
    io::ShardId next_shard_ = io::first_shard;
    std::uint64_t next_id_ = 0;
    io::TimerId sweep_timer_ = 0;
    io::Condition room_;  // For another connection.
    io::Condition ended_;
    Phase phase_ = Phase::serving;
    Gauge* open_ = nullptr;
    Counter* accepted_ = nullptr;
    Counter* moved_ = nullptr;
};

}  // namespace pabal::broker
