#include "runtime/quorum/peers.h"

#include <algorithm>

#include "io/gate.h"
#include "rpc/identity.h"

namespace pabal::runtime {
namespace {

// The handshake with a peer is given up after this time, so that a stop does not wait for it.
constexpr Duration greeting = Duration::seconds(2);

Error stopped() {
    return {ErrorCode::network_exception, "this node is stopping"};
}

}  // namespace

// A call that waits for earlier ones.
struct Peers::Waiting {
    explicit Waiting(io::Clock& clock) : gate(clock) {}
    io::Gate gate;
};

Peers::Peers(const io::Ports* ports, std::string client_id, rpc::NodeCredentials credentials)
    : clock_(&ports->clock),
      ports_(ports),
      client_id_(std::move(client_id)),
      credentials_(std::move(credentials)) {}

Peers::~Peers() {
    ASSERT(calls_ == 0, "stop() ends all calls");
}

io::Task<Result<std::shared_ptr<Peers::Link>>> Peers::acquire(Key key, io::Address address,
                                                              BrokerId broker, Instant deadline) {
    if (stopped_) co_return stopped();
    std::shared_ptr<Link>& kept = links_[key];
    if (!kept) kept = std::make_shared<Link>();
    std::shared_ptr<Link> link = kept;
    ++calls_;
    if (link->busy) {
        Waiting turn(*clock_);
        link->waiting.push_back(&turn);
        auto opened = co_await turn.gate.opened(deadline);
        // Unless the deadline came first, the connection now belongs to this call.
        std::erase(link->waiting, &turn);
        if (!opened) {
            --calls_;
            if (calls_ == 0) idle_.notify_all();
            co_return Error{ErrorCode::request_timed_out,
                            "timed out behind earlier calls to " + key.first};
        }
    }
    link->busy = true;
    if (!stopped_ && !link->connection) {
        std::string client_id = client_id_;
        const bool is_broker = key.second >= Purpose::participation;
        const auto credentials = is_broker ? credentials_.brokers : credentials_.controllers;
        // A TLS handshake is finished even if that takes longer than this call has left. On a busy
        // machine, handshakes that are abandoned and begun again keep each other from finishing.
        const bool is_costly = credentials && credentials->profile()->tls;
        const Instant greeted =
            std::min(is_costly ? Instant::never() : deadline, clock_->now() + greeting);
        auto made = co_await rpc::Connection::open(ports_, std::move(address), std::move(client_id),
                                                   greeted, credentials);
        if (!made.ok()) {
            release(link, false);
            co_return made.error();
        }
        link->connection = std::move(*made);
        const Instant verified_by = std::max(greeted, deadline);
        Status verified;
        if (!stopped_)
            verified = co_await verify(link->connection.get(), key.second, broker, verified_by);
        if (!verified.ok()) {
            release(link, false);
            co_return verified.error();
        }
        if (clock_->now() > deadline) {
            release(link, true);
            co_return Error{ErrorCode::request_timed_out, "timed out connecting to " + key.first};
        }
    }
    if (stopped_) {
        release(link, false);
        co_return stopped();
    }
    co_return link;
}

io::Task<Status> Peers::verify(rpc::Connection* connection, Purpose purpose, BrokerId broker,
                               Instant deadline) const {
    if (purpose >= Purpose::participation)
        return rpc::verify_broker(connection, {credentials_.cluster_id, broker}, deadline);
    // The requests of the quorum name the cluster themselves.
    return rpc::verify_controller(
        connection, purpose == Purpose::quorum ? "" : credentials_.cluster_id, deadline);
}

void Peers::release(std::shared_ptr<Link> link, bool usable) {
    if (!usable || link->connection->session().may_be_misdirected()) link->connection.reset();
    --calls_;
    if (!link->waiting.empty()) {
        // The link stays busy: it belongs to the next call now.
        Waiting* next = link->waiting.front();
        link->waiting.pop_front();
        next->gate.open();
    } else {
        link->busy = false;
    }
    if (calls_ == 0) idle_.notify_all();
}

void Peers::hang_up(const io::Address& address, Purpose purpose) {
    const auto found = links_.find(Key{io::text(address), purpose});
    if (found == links_.end() || !found->second->connection) return;
    found->second->connection->close();
    if (!found->second->busy) found->second->connection.reset();
}

void Peers::hang_up_on_leader(const io::Address& address) {
    for (const Purpose purpose : {Purpose::participation, Purpose::markers, Purpose::share_state,
                                  Purpose::dead_letters, Purpose::end_offsets})
        hang_up(address, purpose);
}

io::Task<void> Peers::stop() {
    stopped_ = true;
    for (auto& [key, link] : links_)
        if (link->connection) link->connection->close();
    while (calls_ > 0) co_await idle_.wait(clock_);
    links_.clear();
}

io::Task<void> Peers::kill() {
    for (auto& [key, link] : links_)
        if (link->connection) link->connection->reset();
    co_await stop();
}

}  // namespace pabal::runtime
