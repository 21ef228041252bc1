#include "runtime/controller/node_time.h"

#include <utility>

#include "base/probe.h"
#include "metadata/cluster_image.h"
#include "wire/broker_heartbeat.h"

namespace pabal::runtime {
namespace {

using controller::ClusterTime;

std::int64_t policy_milliseconds(const io::Clock& clock) {
    return (clock.policy_now() - Instant()).to_milliseconds();
}

WallTime origin_of(const io::Clock& clock) {
    return {clock.wall_now().milliseconds - policy_milliseconds(clock)};
}

// The upper bound keeps sums from overflowing.
bool is_clock_reading(std::int64_t milliseconds) {
    return milliseconds >= 0 && milliseconds < INT64_MAX / 4;
}

}  // namespace

NodeTime::NodeTime(const io::Clock* machine, BrokerId self, const Logger* log)
    : machine_(machine),
      self_(self),
      log_(log),
      time_(origin_of(*machine)),
      origin_(time_.origin().milliseconds) {}

WallTime NodeTime::wall_now(const io::Clock& machine) {
    const WallTime shown = machine.wall_now();
    if (ClusterTime::agree(shown, {origin_ + policy_milliseconds(machine)})) return shown;
    const auto lock = observe();
    return {origin_ + policy_milliseconds(machine)};
}

bool NodeTime::allows_expiry() {
    const auto lock = observe();
    const bool pauses = !time_.allows_expiry();
    if (std::exchange(is_paused_, pauses) == pauses) return !pauses;
    if (!pauses) {
        log_->info("expiry by age goes on");
    } else if (time_.basis() == ClusterTime::Basis::alone) {
        log_->warning(
            "expiry by age is paused for an hour, because this machine's clock has jumped; set the "
            "clock if it is wrong");
    } else {
        log_->warning(
            "expiry by age is paused until other nodes confirm this machine's clock; compare their "
            "clocks, and start or unregister brokers that are down");
    }
    return !pauses;
}

bool NodeTime::awaits_confirmation() {
    const auto lock = observe();
    return time_.basis() == ClusterTime::Basis::unconfirmed;
}

void NodeTime::add_metrics(NodeTime* time, Metrics* metrics) {
    Gauge& ahead = metrics->gauge("pabal_clock_ahead_seconds",
                                  "How far this machine's clock is ahead of those of most nodes.");
    Gauge& paused = metrics->gauge("pabal_expiry_paused",
                                   "1 while nothing expires because the time is in doubt.");
    if (time == nullptr) return;
    const auto lock = time->observe();
    ahead.set(time->seconds_ahead());
    paused.set(time->time_.allows_expiry() ? 0 : 1);
}

void NodeTime::fill(wire::BrokerHeartbeatRequest* request) {
    const auto lock = observe();
    request->clock = time_.own_origin().milliseconds + link_milliseconds();
}

void NodeTime::heard(const wire::BrokerHeartbeatRequest& request,
                     const metadata::ClusterImage& image) {
    std::optional<WallTime> origin;
    if (is_clock_reading(request.clock)) origin = WallTime{request.clock - link_milliseconds()};
    {
        const auto lock = observe();
        time_.heard(request.broker_id, origin);
    }
    count_votes(image);
}

void NodeTime::count_votes(const metadata::ClusterImage& image) {
    std::map<BrokerId, bool> others;
    for (const auto& [id, broker] : image.brokers())
        if (id != self_) others[id] = !broker.fenced;
    const auto lock = observe();
    time_.count_votes(others);
    publish();
}

void NodeTime::fill(wire::BrokerHeartbeatResponse* response) {
    const auto lock = observe();
    response->compares_clocks = true;
    if (time_.basis() == ClusterTime::Basis::majority)
        response->cluster_time = origin_ + link_milliseconds();
}

void NodeTime::answered(const wire::BrokerHeartbeatResponse& response) {
    using Basis = ClusterTime::Basis;
    const auto lock = observe();
    if (is_clock_reading(response.cluster_time)) {
        time_.decided(Basis::majority, {response.cluster_time - link_milliseconds()});
    } else {
        time_.decided(response.compares_clocks ? Basis::unconfirmed : Basis::alone, {});
    }
    publish();
}

std::unique_lock<std::mutex> NodeTime::observe() {
    std::unique_lock lock(mutex_);
    time_.observed(origin_of(*machine_), machine_->policy_now());
    publish();
    return lock;
}

void NodeTime::publish() {
    origin_ = time_.origin().milliseconds;
    const bool is_wrong = !ClusterTime::agree(time_.own_origin(), time_.origin());
    if (std::exchange(is_wrong_, is_wrong) == is_wrong) return;
    if (is_wrong) {
        REACHED("wrong-clock-is-overruled");
        log_->warning("this machine's clock is wrong; using the cluster's time until it is set",
                      {{"seconds_ahead", seconds_ahead()}});
    } else {
        log_->info("using this machine's clock again");
    }
}

std::int64_t NodeTime::seconds_ahead() const {
    return (time_.own_origin().milliseconds - time_.origin().milliseconds) / 1000;
}

std::int64_t NodeTime::link_milliseconds() const {
    return (machine_->now() - Instant()).to_milliseconds();
}

}  // namespace pabal::runtime
