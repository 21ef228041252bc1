#include "broker/connections.h"

#include <algorithm>

#include "base/probe.h"
#include "broker/security.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "runtime/controller/controller.h"
#include "runtime/partitions/partitions.h"

namespace pabal::broker {
namespace {

// The pause after a failed accept, for example when no file descriptor is left.
constexpr Duration accept_retry = Duration::milliseconds(100);
// How often a full listener checks whether its limit was raised.
constexpr Duration limit_check = Duration::seconds(1);
// The pause after a stranger has replaced another gives each of them 80 ms to log in.
constexpr std::size_t most_strangers = 16;
constexpr Duration stranger_pause = Duration::milliseconds(5);

std::int64_t request_limit_bytes(const Context& context) {
    return io::share_of(context.config.integer("queued.max.request.bytes"),
                        context.siblings.count());
}

}  // namespace

Connections::Connections(Context* context, Dispatch* dispatch)
    : context_(context),
      budget_(context->clock, request_limit_bytes(*context)),
      node_budget_(context->clock, request_limit_bytes(*context)),
      max_idle_(Duration::milliseconds(context->config.integer("connections.max.idle.ms"))) {
    Metrics& metrics = context->metrics;
    shared_.context = context;
    shared_.dispatch = dispatch;
    shared_.client_budget = &budget_;
    shared_.node_budget = &node_budget_;
    shared_.produce_bytes = &produce_bytes_;
    shared_.frame_buffers = &frame_buffers_;
    shared_.max_frame_bytes =
        static_cast<std::int32_t>(context->config.integer("socket.request.max.bytes"));
    shared_.turn = &context->partitions.turn();
    shared_.connections_move = context->config.boolean("pabal.shards.move.connections");
    shared_.bytes_in =
        &metrics.counter("pabal_network_received_bytes_total", "Bytes read from all connections.");
    shared_.bytes_out =
        &metrics.counter("pabal_network_sent_bytes_total", "Bytes written to all connections.");
    shared_.refused = &metrics.counter(
        "pabal_connections_refused_total",
        "Connections closed because a request was invalid, or failed with acks=0.");
    open_ = &metrics.gauge("pabal_connections", "Open connections of clients and other brokers.");
    accepted_ = &metrics.counter("pabal_connections_accepted_total", "Connections accepted.");
    moved_ = &metrics.counter("pabal_connection_moves_total",
                              "Connections that moved to another shard.");
}

Connections::~Connections() {
    ASSERT(count() == 0 && accepting_count_ == 0, "connections end before their node");
}

void Connections::serve(std::unique_ptr<io::Listener> listener, std::string name,
                        ListenerRole role) {
    auto accepting = std::make_unique<Accepting>();
    accepting->listener = std::move(listener);
    accepting->name = std::move(name);
    accepting->role = role;
    listeners_.push_back(std::move(accepting));
    accepting_count_ += 1;
    io::detach(accept_from(listeners_.back().get()));
}

io::Task<void> Connections::accept_from(Accepting* accepting) {
    while (!stops(accepting->role)) {
        if (!limits_.has_room(accepting->name)) {
            context_->warn_of_client("reached max.connections: new connections have to wait",
                                     {{"listener", accepting->name}, {"open", count()}});
            const Instant look_again = context_->clock.now() + limit_check;
            co_await room_.wait(&context_->clock, look_again);
            continue;
        }
        auto stream = co_await accepting->listener->accept();
        if (stops(accepting->role)) break;
        if (stream.ok()) {
            admit(std::move(*stream), *accepting);
            Instant next = context_->clock.now() + limits_.accepted(accepting->name);
            if (limit_strangers()) next = next + stranger_pause;
            io::Turn turn(context_->clock);
            co_await turn;
            while (context_->clock.now() < next && !stops(accepting->role))
                co_await room_.wait(&context_->clock, next);
            continue;
        }
        context_->log.warning("could not accept a connection",
                              {{"listener", accepting->name}, {"reason", stream.error().message}});
        const Instant retry = context_->clock.now() + accept_retry;
        co_await room_.wait(&context_->clock, retry);
    }
    accepting_count_ -= 1;
    note_end();
}

void Connections::admit(std::unique_ptr<io::Stream> stream, const Accepting& accepting) {
    Peer peer;
    peer.address = io::text(stream->peer());
    peer.host = stream->peer().host;
    peer.listener_name = accepting.name;
    peer.role = accepting.role;
    if (peer.role == ListenerRole::controller ||
        accepting.name == context_->config.inter_broker_listener())
        peer.kind = PeerKind::unknown;
    peer.must_be_node = lacks_descriptors();
    if (peer.must_be_node && peer.kind == PeerKind::client) return stream->close();
    const Result<Duration> delay = limits_.admit(peer);
    if (!delay.ok()) {
        context_->warn_of_client("refused a connection: " + delay.error().message,
                                 {{"peer", peer.address}});
        stream->close();
        return;
    }
    auto security = context_->security ? context_->security->listener(accepting.name) : nullptr;
    accepted_->add();
    open_->add(1);
    const bool is_dealt = peer.role == ListenerRole::broker && !peer.must_be_node;
    const io::ShardId shard = is_dealt ? next_shard_++ % siblings.count() : io::first_shard;
    io::detach(
        serve_connection(std::make_unique<Connection>(shared_, std::move(stream), std::move(peer),
                                                      std::move(security), *delay),
                         shard));
}

bool Connections::lacks_descriptors() {
    if (!context_->check_descriptors) return false;
    const IoStatus room = context_->check_descriptors();
    if (!room.ok() && shortage_warnings_.admit(context_->clock.now())) {
        context_->log.warning("closing new connections of clients",
                              {{"reason", room.error().message}});
    }
    return !room.ok();
}

bool Connections::limit_strangers() {
    std::erase_if(strangers_, [this](std::uint64_t id) {
        const auto found = connections_.find(id);
        return found == connections_.end() || found->second->peer().is_identified();
    });
    if (strangers_.size() <= most_strangers) return false;
    connections_.at(strangers_.front())->reset();
    strangers_.erase(strangers_.begin());
    return true;
}

// Travels with the connection, and returns to the first shard at its end.
io::Task<void> Connections::serve_connection(std::unique_ptr<Connection> connection,
                                             io::ShardId shard) {
    Connections* here = this;
    for (std::optional<io::ShardId> next = shard; next;) {
        if (here != siblings[*next]) {
            connection->leave_shard();
            co_await here->siblings.hop_to(*next);
            here = siblings[*next];
            connection->join_shard(here->shared_);
        }
        next = co_await here->host(connection.get());
    }
    const Peer peer = connection->peer();
    connection.reset();
    co_await here->siblings.hop_to(io::first_shard);
    if (peer.heartbeat_of != no_broker && phase_ < Phase::stopped)
        context_->controller->connection_lost(peer.heartbeat_of, peer.heartbeat_epoch);
    limits_.ended(peer);
    open_->add(-1);
    room_.notify_all();
    note_end();
}

io::Task<std::optional<io::ShardId>> Connections::host(Connection* connection) {
    const std::uint64_t id = next_id_++;
    connections_.emplace(id, connection);
    const Peer& peer = connection->peer();
    if (peer.must_be_node && !peer.is_identified()) strangers_.push_back(id);
    apply_phase(*connection);
    arm_sweep();
    const auto next = co_await connection->run();
    connections_.erase(id);
    if (next) {
        REACHED("connection-changes-its-shard");
        moved_->add();
    }
    co_return next;
}

void Connections::stop_clients() {
    enter(Phase::clients_stopped);
}

void Connections::stop() {
    enter(Phase::stopped);
}

void Connections::reset() {
    enter(Phase::reset);
}

void Connections::enter(Phase phase) {
    siblings.notify_each([phase](Connections* each) {
        each->phase_ = std::max(each->phase_, phase);
        for (auto& accepting : each->listeners_)
            if (each->stops(accepting->role)) accepting->listener->close();
        each->room_.notify_all();
        each->for_each([each](Connection& connection) { each->apply_phase(connection); });
        if (phase < Phase::stopped) return;
        each->budget_.close();
        each->node_budget_.close();
        each->context_->clock.cancel(std::exchange(each->sweep_timer_, 0));
    });
}

void Connections::apply_phase(Connection& connection) const {
    if (phase_ == Phase::reset) {
        connection.reset();
    } else if (stops(connection.peer().role)) {
        connection.stop();
    }
}

io::Task<bool> Connections::ended(Instant deadline) {
    while (count() != 0 || accepting_count_ != 0) {
        bool ended = co_await ended_.wait(&context_->clock, deadline);
        if (!ended) co_return false;
    }
    co_return true;
}

void Connections::note_end() {
    if (count() == 0 && accepting_count_ == 0) ended_.notify_all();
}

// One timer checks all connections for idleness, so requests need no timer of their own.
void Connections::arm_sweep() {
    if (sweep_timer_ != 0 || phase_ >= Phase::stopped || max_idle_ <= Duration() ||
        connections_.empty())
        return;
    Duration interval = std::clamp(Duration::nanoseconds(max_idle_.to_nanoseconds() / 4),
                                   Duration::milliseconds(10), Duration::seconds(60));
    sweep_timer_ = context_->clock.at(context_->clock.now() + interval, [this] {
        sweep_timer_ = 0;
        sweep();
        arm_sweep();
    });
}

void Connections::sweep() {
    Instant now = context_->clock.now();
    for_each([&](Connection& connection) {
        Instant since = connection.idle_since();
        if (since == Instant::never() || now - since < max_idle_) return;
        context_->log.debug("closing an idle connection", {{"peer", connection.peer().address}});
        connection.expire();
    });
}

void Connections::for_each(const std::function<void(Connection&)>& action) {
    // `action` may remove connections.
    std::vector<std::uint64_t> ids;
    ids.reserve(connections_.size());
    for (auto& [id, connection] : connections_) ids.push_back(id);
    for (std::uint64_t id : ids) {
        auto found = connections_.find(id);
        if (found != connections_.end()) action(*found->second);
    }
}

}  // namespace pabal::broker
