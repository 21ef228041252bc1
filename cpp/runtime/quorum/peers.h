// The connections of this node to other nodes: one for each address and purpose. Calls use it one
// after the other. A connection that fails is dropped, and the next call opens a new one. Owned by
// the node; lives on its shard.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/result.h"
#include "base/time.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/network.h"
#include "io/task.h"
#include "rpc/connection.h"

namespace pabal::runtime {

enum class Purpose {
    quorum,     // Votes and results of elections: short calls that must not be delayed.
    heartbeat,  // Registration and heartbeats of a broker. If it breaks, the broker may be dead.
    control,    // Other requests of the broker to the active controller.
    forward,    // Requests that it forwards for clients.
    // The rest goes to brokers, with their credentials.
    participation,  // Questions to transaction coordinators: does a partition take part?
    markers,        // Transaction markers, from the coordinator.
    share_state,    // Calls to share coordinators.
    dead_letters,
    end_offsets,  // For the lag of share groups.
    repair,       // Fetches of damaged ranges.
    trial,        // Whether the broker answers.
};

class Peers {
public:
    // The ports outlive this object.
    Peers(const io::Ports* ports, std::string client_id, rpc::NodeCredentials credentials = {});
    ~Peers();

    // Like rpc::Connection::call, over the connection for `address` and `purpose`. Waits until
    // earlier calls over it have ended. NETWORK_EXCEPTION once the peers are stopped. Opening a
    // connection with TLS may take up to two seconds beyond the deadline. A new connection must
    // lead to this cluster, and to `broker` if that is given.
    template <class Response, class Request>
    io::Task<Result<Response>> call(io::Address address, Purpose purpose, Request request,
                                    Instant deadline, BrokerId broker = no_broker) {
        Key key{io::text(address), purpose};
        auto acquired = co_await acquire(key, std::move(address), broker, deadline);
        if (!acquired.ok()) co_return acquired.error();
        std::shared_ptr<Link> link = *acquired;
        rpc::Connection* connection = link->connection.get();
        auto answer = co_await connection->call<Response>(std::move(request), deadline);
        const bool usable = answer.ok() || answer.error().code == ErrorCode::unsupported_version;
        release(link, usable);
        co_return answer;
    }

    // Closes the connection: a call in progress over it ends with an error.
    void hang_up(const io::Address& address, Purpose purpose);
    // Does that for the calls of coordinators and leaders, which then go to the next leader.
    void hang_up_on_leader(const io::Address& address);
    // Both end all calls with an error and wait for them. `stop` closes the connections, `kill`
    // resets them.
    io::Task<void> stop();
    io::Task<void> kill();

private:
    using Key = std::pair<std::string, Purpose>;
    struct Waiting;
    struct Link {
        std::unique_ptr<rpc::Connection> connection;
        bool busy = false;
        std::deque<Waiting*> waiting;
    };

    io::Task<Result<std::shared_ptr<Link>>> acquire(Key key, io::Address address, BrokerId broker,
                                                    Instant deadline);
    io::Task<Status> verify(rpc::Connection* connection, Purpose purpose, BrokerId broker,
                            Instant deadline) const;
    void release(std::shared_ptr<Link> link, bool usable);

    io::Clock* clock_;
    const io::Ports* ports_;
    std::string client_id_;
    rpc::NodeCredentials credentials_;
    std::map<Key, std::shared_ptr<Link>> links_;
    std::size_t calls_ = 0;  // In progress.
    bool stopped_ = false;
    io::Condition idle_;  // Notified when the last call has ended.
};

}  // namespace pabal::runtime
