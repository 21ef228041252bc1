#include "runtime/membership/broker_health.h"

#include <ranges>

#include "base/assert.h"
#include "base/probe.h"
#include "controller/placement.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/partitions.h"

namespace pabal::runtime {
namespace {

// Shorter waits cannot matter beside a stall.
constexpr Duration shortest_reported_wait = Duration::milliseconds(20);
// A part that does not answer a trial for this long is not slow, but hung.
constexpr Duration hung_after = Duration::seconds(30);

}  // namespace

BrokerHealth::BrokerHealth(Partitions* partitions, Peers* peers, const ControllerLink* link,
                           const metadata::BrokerConfig* config, const Logger* log,
                           SuccessorsChanged successors_changed,
                           std::function<bool()> is_disk_stalled)
    : clock_(&partitions->clock()),
      link_(link),
      config_(config),
      log_(log),
      successors_changed_(std::move(successors_changed)),
      is_disk_stalled_(std::move(is_disk_stalled)),
      waits_(partitions, peers, config),
      stopped_(!config->boolean("pabal.shortcuts.enable")),
      current_at_(clock_->now()) {}

void BrokerHealth::watch() {
    if (timer_ != 0 || stopped_) return;
    const bool is_alone = link_->image()->brokers().size() < 2;
    if (is_alone && waits_.parts().empty() && config_->text("pabal.metrics.listener").empty())
        return;
    const Instant due = clock_->now() + waits_.interval();
    timer_ = clock_->at(due, [this, due] {
        timer_ = 0;
        check(clock_->now() - due);
        watch();
    });
}

void BrokerHealth::stop() {
    stopped_ = true;
    clock_->cancel(std::exchange(timer_, 0));
}

void BrokerHealth::check(Duration delay) {
    std::set<BrokerId> suspended;
    for (const SickBroker& broker : sick_brokers_) {
        if (broker.is_suspended) suspended.insert(broker.broker_id);
    }
    // Applying metadata may take long, but receiving it does not.
    const bool lacks_metadata = awaited_ && link_->high_watermark() <= awaited_->offset;
    waits_.check(*link_->image(), suspended, delay,
                 lacks_metadata ? answered_at_ - awaited_->time : Duration());
    log_stalls();
    follow_controller();
    std::vector<BrokerId> successors = find_successors();
    if (successors == successors_ || SABOTAGED("replaced-leader-keeps-its-clients")) return;
    const bool had_none = std::exchange(successors_, std::move(successors)).empty();
    if (had_none) {
        REACHED("broker-sends-its-clients-away");
        log_->warning("sending clients to other brokers", {{"reason", why_unfit()}});
    }
    if (successors_.empty()) log_->info("no longer sending clients to other brokers");
    successors_changed_(successors_);
}

void BrokerHealth::log_stalls() {
    std::set<std::string> stalled;
    for (const CommitWaits::Part* part : waits_.parts()) {
        if (!part->stall.is_stalled() || part->is_dead) continue;
        if (part->broker != no_broker && !controller::is_active(*link_->image(), part->broker))
            continue;
        stalled.insert(part->name);
        if (!stalled_.contains(part->name))
            log_->warning("commits are stalled", {{"part", part->name}});
    }
    stalled_ = std::move(stalled);
}

// --- the controller

void BrokerHealth::fill(wire::BrokerHeartbeatRequest* heartbeat) const {
    heartbeat->reports_waits = !stopped_;
    heartbeat->suspended_for = suspended_for_;
    for (const CommitWaits::Part* part : waits_.parts()) {
        const Duration longest = part->stall.longest_wait();
        if (longest < shortest_reported_wait) continue;
        const bool is_only_trial =
            part->is_only_trial && !link_->is_committing() && !is_disk_stalled_();
        heartbeat->waits.push_back({part->name, part->broker, longest.to_milliseconds(),
                                    part->stall.is_stalled(), is_only_trial});
    }
}

void BrokerHealth::answered(const wire::BrokerHeartbeatResponse& response) {
    follow_controller();
    answered_at_ = clock_->now();
    if (!awaited_) awaited_ = {response.metadata_offset, answered_at_};
    sick_brokers_ = response.sick_brokers;
    std::string reason;
    for (const SickBroker& broker : sick_brokers_) {
        if (broker.broker_id == config_->node_id() && broker.is_suspended) reason = broker.reason;
    }
    if (suspended_for_.empty() && !reason.empty()) {
        suspended_at_ = response.metadata_offset;
        log_->warning("this broker is suspended", {{"reason", reason}});
    }
    if (!suspended_for_.empty() && reason.empty()) log_->info("the suspension has ended");
    suspended_for_ = std::move(reason);
}

void BrokerHealth::follow_controller() {
    if (!awaited_ || link_->image()->offset() < awaited_->offset) return;
    current_at_ = awaited_->time;
    awaited_.reset();
}

// --- successors

bool BrokerHealth::may_have_been_replaced() const {
    return clock_->now() - current_at_ > waits_.patience() && link_->others_can_elect();
}

// A follower that answers, and does not know of a new leader, still commits with this broker.
// Invariant: sick-server-is-replaced.
std::vector<BrokerId> BrokerHealth::find_successors() const {
    const metadata::ClusterImage& image = *link_->image();
    const bool is_outdated = may_have_been_replaced();
    const bool is_replaced =
        image.offset() < suspended_at_ || (is_outdated && !suspended_for_.empty());
    std::vector<BrokerId> successors;
    for (const CommitWaits::Part* part : waits_.parts()) {
        if (!controller::is_active(image, part->broker) || part->is_dead) continue;
        ASSERT(part->broker != config_->node_id(), "a broker is not its own successor");
        if (is_replaced || (is_outdated && (part->stall.is_stalled() || part->says_fenced)))
            successors.push_back(part->broker);
    }
    return successors;
}

// --- for operators

const CommitWaits::Part* BrokerHealth::hung_part() const {
    // Brokers that are all slow alike stay in service.
    const Duration limit = suspended_for_.empty() ? hung_after : waits_.patience();
    for (const CommitWaits::Part* part : waits_.parts() | std::views::reverse) {
        if (part->broker == no_broker && part->is_being_tried && part->stall.is_stalled() &&
            part->trial_wait >= limit)
            return part;
    }
    return nullptr;
}

std::string BrokerHealth::why_unfit() const {
    if (!suspended_for_.empty()) return "this broker is suspended: " + suspended_for_;
    if (const CommitWaits::Part* part = hung_part()) return part->name + " is stalled";
    if (successors_.empty()) return {};
    return "this broker gets no metadata from the active controller, and cannot commit with "
           "broker " +
           std::to_string(successors_.front().value());
}

void BrokerHealth::add_metrics(Metrics* metrics) const {
    metrics->gauge("pabal_sick_brokers", "Brokers that are suspended, or have a stalled part.")
        .set(std::ssize(sick_brokers_));
    for (const std::string& part : stalled_) {
        metrics
            ->gauge("pabal_stalled", "1 for a shard, disk or broker that commits keep waiting for.",
                    {{"part", part}})
            .set(1);
    }
}

}  // namespace pabal::runtime
