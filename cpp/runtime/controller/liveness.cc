// How the active controller detects dead brokers: by missing heartbeats, or at once when a broker's
// connection ends and reconnecting is refused. Sick brokers show in the heartbeats.
#include <cerrno>

#include "base/log.h"
#include "base/probe.h"
#include "controller/brokers.h"
#include "controller/leadership.h"
#include "io/network.h"
#include "runtime/controller/state.h"

namespace pabal::runtime {
namespace {

using metadata::BrokerImage;
using metadata::Record;

// The sockets of a dying process are closed one after the other, so its listener may still accept
// the first attempts.
constexpr Duration pauses[] = {Duration(), Duration::milliseconds(5), Duration::milliseconds(20),
                               Duration::milliseconds(75), Duration::milliseconds(200)};
// An attempt that times out proves nothing. Then the broker is fenced when its session ends.
constexpr Duration probe_timeout = Duration::milliseconds(250);

// The most leaderships that are moved back at once, as in Kafka.
constexpr std::size_t max_balanced = 1000;
// A broker that returns may have a new address. It gets its leaderships back only when DNS caches
// have had this time to drop the old one.
constexpr Duration balance_delay = Duration::seconds(60);

Duration balance_interval(const metadata::BrokerConfig& config) {
    return Duration::seconds(config.integer("leader.imbalance.check.interval.seconds"));
}

}  // namespace

void Controller::connection_lost(BrokerId broker, BrokerEpoch epoch) {
    state_->sessions.connection_lost(broker, epoch);
    const BrokerImage* known = active_ ? state_->head.broker(broker) : nullptr;
    if (known && known->epoch == epoch && !known->fenced) probe_soon(broker);
}

void Controller::probe_soon(BrokerId broker) {
    const BrokerImage* known = state_->head.broker(broker);
    if (!known || state_->stopping || state_->probing.contains(broker)) return;
    if (config_.boolean("pabal.shortcuts.enable")) io::detach(probe(broker, known->epoch));
}

io::Task<void> Controller::probe(BrokerId broker, BrokerEpoch epoch) {
    io::Gate ended(ports_.clock);
    state_->probing[broker] = &ended;
    for (const Duration pause : pauses) {
        if (pause > Duration()) {
            const Instant until = ports_.clock.now() + pause;
            auto opened = co_await ended.opened(until);
            if (opened) break;
        }
        const BrokerImage* known =
            active_ && !state_->stopping ? state_->head.broker(broker) : nullptr;
        if (!known || known->fenced || known->epoch != epoch || known->endpoints.empty()) break;
        if (state_->sessions.is_connected(broker)) break;
        const metadata::Endpoint* endpoint = known->endpoint(config_.inter_broker_listener());
        if (!endpoint) endpoint = &known->endpoints.front();
        io::Address address{endpoint->host, endpoint->port};
        const Instant deadline = ports_.clock.now() + probe_timeout;
        auto stream = co_await ports_.network.connect(std::move(address), deadline);
        if (stream.ok()) {
            (*stream)->close();
            continue;
        }
        known = active_ && !state_->stopping ? state_->head.broker(broker) : nullptr;
        const bool same = known && !known->fenced && known->epoch == epoch &&
                          !state_->sessions.is_connected(broker);
        if (same && stream.error().errno_value == ECONNREFUSED) {
            fence(broker, "its connection was closed, and reconnecting was refused");
            break;
        }
    }
    state_->probing.erase(broker);
    state_->idle.notify_all();
}

void Controller::fence(BrokerId broker, std::string_view why) {
    auto records = controller::fence_broker(broker, config_, state_->head);
    state_->sessions.fenced(broker);
    if (records.empty()) return;
    const std::size_t changes = records.size() - 1;
    auto submitted = submit_in_parts(records);
    if (!options_.log) return;
    if (submitted.ok())
        options_.log->warning(
            "fenced a broker",
            {{"broker", broker.value()}, {"reason", why}, {"partitions", changes}});
    else
        options_.log->error("could not fence a broker",
                            {{"broker", broker.value()}, {"reason", submitted.error().message}});
}

void Controller::take_waits(const wire::BrokerHeartbeatRequest& request) {
    const BrokerId id = request.broker_id;
    if (!active_ ||
        controller::check_broker_epoch(state_->head, id, request.broker_epoch) != ErrorCode::none)
        return;
    controller::SickBrokers& sick = state_->sick_brokers;
    const bool was_suspended = sick.is_suspended(id);
    sick.heard(request, state_->head, ports_.clock.now());
    const BrokerImage* broker = state_->head.broker(id);
    if (broker->fenced && !request.want_fence && !sick.is_suspended(id)) {
        const Duration delay = std::min(balance_delay, balance_interval(config_));
        state_->balance_held_until = ports_.clock.now() + delay;
    }
    if (!sick.is_suspended(id)) return;
    // A stalled node cannot apply what it decides. The next controller will suspend its broker.
    if (id == config_.node_id() && sick.stalls_itself(id) && quorum_->voters().size() > 1) {
        REACHED("sick-controller-resigns");
        if (options_.log) options_.log->warning("the active controller is stalled and resigns");
        return quorum_->resign();
    }
    if (was_suspended || !options_.log) return;
    for (const auto& listed : sick.list(ports_.clock.now())) {
        if (listed.broker_id != id) continue;
        options_.log->warning("suspended a sick broker",
                              {{"broker", id.value()}, {"reason", listed.reason}});
    }
}

// A single node needs no ticks.
void Controller::arm_tick() {
    if (state_->tick_timer != 0 || !active_ || state_->stopping) return;
    if (state_->head.brokers().size() < 2) return;
    state_->tick_timer = ports_.clock.at(ports_.clock.now() + controller::Sessions::tick, [this] {
        state_->tick_timer = 0;
        tick();
        arm_tick();
    });
}

void Controller::tick() {
    const Instant now = ports_.clock.now();
    // The broker of this process is alive.
    if (const BrokerImage* self = state_->head.broker(config_.node_id()); self && !self->fenced)
        state_->sessions.spoke(self->id, self->epoch, image()->offset(), now);
    for (BrokerId broker : state_->sessions.elapsed(state_->head, now)) {
        state_->sick_brokers.session_expired(broker, state_->head.offset(), now);
        fence(broker, "no heartbeat for broker.session.timeout.ms");
    }
    if (now >= state_->next_unclean_election) {
        state_->next_unclean_election =
            now + Duration::milliseconds(config_.integer("unclean.leader.election.interval.ms"));
        elect_uncleanly();
    }
    // A broker that keeps returning holds the balancing up for one interval at most.
    const Instant latest = state_->next_balance + balance_interval(config_);
    if (now < std::clamp(state_->balance_held_until, state_->next_balance, latest)) return;
    state_->next_balance = now + balance_interval(config_);
    if (!metadata::ConfigView(config_, state_->head).broker_boolean("auto.leader.rebalance.enable"))
        return;
    std::vector<Record> records;
    controller::balance_leaders(state_->head, config_, max_balanced, records);
    auto submitted = submit(records);
    if (options_.log && submitted.ok() && !records.empty())
        options_.log->info("moved leadership back to preferred replicas",
                           {{"partitions", records.size()}});
}

}  // namespace pabal::runtime
