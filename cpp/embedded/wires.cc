#include "embedded/wires.h"

#include <cerrno>

#include "io/clock.h"
#include "io/gate.h"

namespace pabal::embedded {

struct WiredNetwork::Wait {
    explicit Wait(io::Clock& clock) : gate(clock) {}
    io::Gate gate;
};

void Wires::refresh() {
    const std::lock_guard lock(mutex_);
    std::uint64_t version = version_;
    const auto faults = file_->faults_after(&version);
    if (!faults) return;
    cuts_.clear();
    delays_.clear();
    for (const broker::Fault& fault : *faults) {
        const auto disturb = [&](std::int32_t from, std::int32_t to) {
            if (fault.effect == broker::FaultEffect::cut_brokers) cuts_.emplace(from, to);
            if (fault.effect == broker::FaultEffect::delay_brokers)
                delays_[{from, to}] = fault.delay;
        };
        for (const std::int32_t sender : fault.senders) {
            for (const std::int32_t receiver : fault.receivers) {
                if (sender == receiver) continue;
                disturb(sender, receiver);
                if (!fault.is_one_way) disturb(receiver, sender);
            }
        }
    }
    const bool was_disturbed = disturbed_.exchange(!cuts_.empty() || !delays_.empty());
    version_ = version;
    if (!was_disturbed) return;
    for (auto* network : networks_) network->look_again();
}

bool Wires::is_undisturbed() {
    if (file_->version() != version_) refresh();
    return !disturbed_;
}

std::unique_ptr<WiredNetwork> Wires::network_of(BrokerId node, io::Network& below,
                                                io::Clock& clock) {
    return std::make_unique<WiredNetwork>(shared_from_this(), node.value(), below, clock);
}

bool Wires::is_cut(std::int32_t from, std::int32_t to) const {
    const std::lock_guard lock(mutex_);
    return cuts_.contains({from, to});
}

Duration Wires::delay_of(std::int32_t from, std::int32_t to) const {
    const std::lock_guard lock(mutex_);
    const auto entry = delays_.find({from, to});
    return entry == delays_.end() ? Duration() : entry->second;
}

void Wires::join(WiredNetwork* network) {
    const std::lock_guard lock(mutex_);
    networks_.insert(network);
}

void Wires::leave(WiredNetwork* network) {
    const std::lock_guard lock(mutex_);
    networks_.erase(network);
}

// A connection of a broker. While nothing is cut or delayed, it only forwards calls.
class WiredStream final : public io::Stream {
public:
    WiredStream(WiredNetwork& network, std::unique_ptr<io::Stream> stream, std::int32_t peer,
                bool accepted)
        : state_(std::make_shared<State>(network, std::move(stream), peer, accepted)) {
        // By this port, the accepting broker identifies the connection.
        if (!accepted) network.wires_->file_->set_connection(local().port, network.node_);
    }
    ~WiredStream() override {
        if (!state_->accepted)
            state_->network->wires_->file_->set_connection(local().port, Wires::no_node);
        end();
    }

    io::Task<IoResult<io::TlsPeer>> start_tls(io::TlsOptions options, Instant deadline) override {
        return state_->below->start_tls(std::move(options), deadline);
    }
    io::Task<IoResult<bool>> readable(Instant deadline) override {
        return readable_over_wire(state_, deadline);
    }
    IoResult<io::ReadSome> read_some(MutableByteView into) override {
        // A cut must not hide the error of a wait, or the caller would wait and read for ever.
        if (!state_->has_failed && !state_->network->wires_->is_undisturbed() &&
            state_->is_held_back()) {
            return io::ReadSome();
        }
        auto read = state_->below->read_some(into);
        state_->may_have_more = read.ok() && read->count == into.size();
        return read;
    }
    io::Task<IoStatus> write(Rope rope, Instant deadline) override {
        return state_->below->write(std::move(rope), deadline);
    }
    void close() override {
        state_->below->close();
        end();
    }
    void reset() override {
        state_->below->reset();
        end();
    }
    void leave_shard() override { state_->below->leave_shard(); }
    void join_shard(io::Network& network) override {
        state_->network = &static_cast<WiredNetwork&>(network);
        state_->below->join_shard(state_->network->below_);
    }
    const io::Address& local() const override { return state_->below->local(); }
    const io::Address& peer() const override { return state_->below->peer(); }

private:
    // Outlives the stream while a coroutine waits for it.
    struct State {
        State(WiredNetwork& its_network, std::unique_ptr<io::Stream> stream, std::int32_t its_peer,
              bool was_accepted)
            : network(&its_network),
              below(std::move(stream)),
              peer(its_peer),
              accepted(was_accepted) {}

        std::int32_t peer_node() {
            // The connecting broker may register its port only after the connection was accepted.
            // The source of a link gets its node when a test first disturbs the line.
            if (peer == Wires::no_node) {
                peer = network->wires_->file_->node_at(below->peer().port);
            }
            return peer;
        }
        bool is_held_back() {
            const auto from = peer_node();
            return from != Wires::no_node && network->wires_->is_cut(from, network->node_);
        }
        Duration lateness() { return network->wires_->delay_of(peer_node(), network->node_); }

        WiredNetwork* network;
        std::unique_ptr<io::Stream> below;
        std::int32_t peer;
        bool accepted;
        bool closed = false;
        bool has_failed = false;
        bool may_have_more = false;  // The last read has filled its buffer.
    };

    void end() {
        if (state_->closed) return;
        state_->closed = true;
        if (!state_->network->waits_.empty()) state_->network->look_again();
    }

    static io::Task<IoResult<bool>> readable_over_wire(std::shared_ptr<State> state,
                                                       Instant deadline) {
        const IoError ended{ECANCELED, "waiting for data: the connection was closed by this side"};
        const Instant asked = state->network->clock_.now();
        auto ready = co_await state->below->readable(deadline);
        if (!ready.ok()) state->has_failed = true;
        if (!ready.ok() || !*ready) co_return ready;
        // Checked after the wait, because the connection may have been cut meanwhile.
        if (state->closed || state->network->wires_->is_undisturbed()) co_return ready;
        // What was already waiting behind a full buffer has had its delay.
        const Instant now = state->network->clock_.now();
        const bool is_rest = state->may_have_more && now - asked < Duration::milliseconds(1);
        const Instant arrival = is_rest ? now : now + state->lateness();
        while (state->network->clock_.now() < arrival) {
            co_await state->network->wait_until_healed(arrival);
            if (state->closed || state->network->dead_) co_return ended;
            if (state->lateness() <= Duration()) break;
        }
        while (state->is_held_back()) {
            auto in_time = co_await state->network->wait_until_healed(deadline);
            if (state->closed || state->network->dead_) co_return ended;
            if (!in_time) co_return false;
        }
        co_return true;
    }

    std::shared_ptr<State> state_;
};

class WiredListener final : public io::Listener {
public:
    WiredListener(WiredNetwork& network, std::unique_ptr<io::Listener> below)
        : network_(network), below_(std::move(below)) {}

    io::Task<IoResult<std::unique_ptr<io::Stream>>> accept() override {
        auto stream = co_await below_->accept();
        if (!stream.ok()) co_return stream;
        co_return network_.wired(std::move(*stream), Wires::no_node, true);
    }
    const io::Address& local() const override { return below_->local(); }
    void close() override { below_->close(); }

private:
    WiredNetwork& network_;
    std::unique_ptr<io::Listener> below_;
};

WiredNetwork::WiredNetwork(std::shared_ptr<Wires> wires, std::int32_t node, io::Network& below,
                           io::Clock& clock)
    : wires_(std::move(wires)),
      node_(node),
      below_(below),
      clock_(clock),
      self_(std::make_shared<WiredNetwork*>(this)) {
    wires_->join(this);
}

WiredNetwork::~WiredNetwork() {
    *self_ = nullptr;
    wires_->leave(this);
}

std::unique_ptr<io::Stream> WiredNetwork::wired(std::unique_ptr<io::Stream> stream,
                                                std::int32_t peer, bool accepted) {
    return std::make_unique<WiredStream>(*this, std::move(stream), peer, accepted);
}

IoResult<std::unique_ptr<io::Listener>> WiredNetwork::listen(io::Address address) {
    PABAL_TRY_ASSIGN(auto listener, below_.listen(std::move(address)));
    return std::unique_ptr<io::Listener>(
        std::make_unique<WiredListener>(*this, std::move(listener)));
}

io::Task<IoResult<std::unique_ptr<io::Stream>>> WiredNetwork::connect(io::Address address,
                                                                      Instant deadline) {
    const auto peer = wires_->file_->node_at(address.port);
    while (!wires_->is_undisturbed() &&
           (wires_->is_cut(node_, peer) || wires_->is_cut(peer, node_))) {
        auto in_time = co_await wait_until_healed(deadline);
        if (dead_) co_return IoError{ECANCELED, "connecting: the broker was killed"};
        if (!in_time) {
            co_return IoError{ETIMEDOUT,
                              "connect to " + io::text(address) + ": Connection timed out"};
        }
    }
    auto stream = co_await below_.connect(address, deadline);
    if (!stream.ok()) co_return stream;
    co_return wired(std::move(*stream), peer, false);
}

io::Task<bool> WiredNetwork::wait_until_healed(Instant deadline) {
    Wait wait(clock_);
    waits_.insert(&wait);
    auto opened = wait.gate.opened(deadline);
    const bool in_time = co_await opened;
    waits_.erase(&wait);
    co_return in_time;
}

void WiredNetwork::look_again() {
    clock_.post([self = self_] {
        if (!*self) return;
        for (auto* wait : (*self)->waits_) wait->gate.open();
    });
}

void WiredNetwork::die() {
    dead_ = true;
    for (auto* wait : waits_) wait->gate.open();
}

}  // namespace pabal::embedded
