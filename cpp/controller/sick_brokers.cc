#include "controller/sick_brokers.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "base/probe.h"
#include "controller/leadership.h"
#include "controller/placement.h"
#include "replication/stall.h"

namespace pabal::controller {
namespace {

using metadata::ClusterImage;

// The others are better off if a stall is this many times as long as any of their waits.
constexpr std::int64_t sick_factor = 3;
constexpr std::int64_t still_sick_factor = 2;  // For a broker that is suspended already.
constexpr Duration longest_probation = Duration::seconds(300);
// Long enough for the broker to have led again, by auto.leader.rebalance.enable.
constexpr Duration relapse_memory = Duration::seconds(900);

bool is_own_stall(const wire::BrokerHeartbeatRequest::CommitWait& wait) {
    return wait.is_stalled && wait.broker_id == no_broker;
}

// A slow second broker is better than none, unless the cluster has only two.
bool can_spare(BrokerId id, const ClusterImage& image) {
    std::size_t other_count = 0;
    for (const auto& [other, registered] : image.brokers())
        other_count += other != id && is_active(image, other) ? 1 : 0;
    return other_count >= (image.brokers().size() > 2 ? 2U : 1U);
}

}  // namespace

std::string SickBrokers::Symptom::text() const {
    if (wait->broker_id == no_broker) return fmt::format("its {} is stalled", wait->part);
    return fmt::format("broker {} gets no answer from {}", waiter.value(), wait->part);
}

SickBrokers::SickBrokers(const metadata::BrokerConfig* config, bool counts_relapses)
    : config_(config),
      patience_(replication::Stall::patience(
          Duration::milliseconds(config->integer("broker.session.timeout.ms")))),
      counts_relapses_(counts_relapses) {}

// Invariant: sick-server-is-replaced.
void SickBrokers::heard(const wire::BrokerHeartbeatRequest& heartbeat, const ClusterImage& image,
                        Instant now) {
    const BrokerId id = heartbeat.broker_id;
    if (!heartbeat.reports_waits || heartbeat.want_shut_down) {
        brokers_.erase(id);
        return;
    }
    Broker& broker = brokers_[id];
    if (broker.epoch != heartbeat.broker_epoch) {
        broker = {.epoch = heartbeat.broker_epoch, .heard_at = now, .inactive_at = now};
        broker.suspended_for = heartbeat.suspended_for;
        if (is_suspended(id)) count_sickness(&broker, now);
    }
    if (is_suspended(id) && now - broker.heard_at > patience_) broker.sick_at = now;
    if (!is_active(image, id)) broker.inactive_at = now;
    broker.heard_at = now;
    broker.waits = heartbeat.waits;

    if (is_suspended(id)) return review_suspension(id, image, now);
    const std::optional<Symptom> symptom = diagnose(id, image, now);
    if (!symptom || SABOTAGED("sick-broker-goes-on")) return;
    if (!can_spare(id, image)) return recall_stand_ins(id, image, now);
    ASSERT(symptom->involves(id), "a broker is suspended only for a stall that it takes part in");
    REACHED("broker-is-suspended");
    broker.suspended_for = symptom->text();
    count_sickness(&broker, now);
}

void SickBrokers::session_expired(BrokerId id, Offset last_offset, Instant now) {
    const auto found = brokers_.find(id);
    if (found == brokers_.end() || is_suspended(id)) return;
    Broker& broker = found->second;
    broker.expired_after = last_offset;
    count_sickness(&broker, now);
    if (broker.probation > patience_) broker.suspended_for = "its heartbeats keep stopping";
}

bool SickBrokers::is_unaware(const wire::BrokerHeartbeatRequest& heartbeat) const {
    const auto found = brokers_.find(heartbeat.broker_id);
    return found != brokers_.end() && !is_suspended(heartbeat.broker_id) &&
           heartbeat.current_metadata_offset <= found->second.expired_after;
}

void SickBrokers::count_sickness(Broker* broker, Instant now) const {
    const bool may_be_relapse = counts_relapses_ && now - broker->sick_at < relapse_memory &&
                                !SABOTAGED("relapses-are-forgotten");
    const Duration doubled = may_be_relapse ? broker->probation + broker->probation : Duration();
    broker->probation = std::max(patience_, std::min(doubled, longest_probation));
    broker->sick_at = now;
}

void SickBrokers::review_suspension(BrokerId id, const ClusterImage& image, Instant now) {
    Broker& broker = brokers_.at(id);
    ASSERT(broker.probation >= patience_, "every suspension has a probation");
    if (explains(symptoms(id, image, now), id, still_sick_factor)) broker.sick_at = now;
    const Duration well = now - broker.sick_at;
    if (well >= broker.probation || !can_spare(id, image)) return broker.suspended_for.clear();
    if (well < patience_ || !is_missed(image, *config_, id) || SABOTAGED("probation-is-served-out"))
        return;
    REACHED("probation-is-cut-short");
    broker.suspended_for.clear();
}

// Ends the probation of the brokers that have no trouble except with `sick`.
void SickBrokers::recall_stand_ins(BrokerId sick, const ClusterImage& image, Instant now) {
    for (auto& [id, broker] : brokers_) {
        if (!is_suspended(id)) continue;
        std::vector<Symptom> own = symptoms(id, image, now);
        std::erase_if(own, [sick](const Symptom& symptom) { return symptom.involves(sick); });
        if (!worst_stall(own, id)) broker.suspended_for.clear();
    }
}

// Right after a broker's return, the reports still describe its absence.
bool SickBrokers::serves(BrokerId id, const ClusterImage& image, Instant now) const {
    const auto found = brokers_.find(id);
    return found != brokers_.end() && is_active(image, id) &&
           now - found->second.inactive_at >= patience_;
}

// Returns the waits among the active brokers and `suspect`.
std::vector<SickBrokers::Symptom> SickBrokers::symptoms(BrokerId suspect, const ClusterImage& image,
                                                        Instant now) const {
    const bool is_under_review = is_suspended(suspect);
    const auto counts = [&](BrokerId id) {
        return is_under_review ? id == suspect || is_active(image, id) : serves(id, image, now);
    };
    std::vector<Symptom> found;
    for (const auto& [id, broker] : brokers_) {
        if (id != suspect && !is_active(image, id)) continue;
        for (const Wait& wait : broker.waits) {
            if (wait.broker_id == no_broker || (counts(id) && counts(wait.broker_id)))
                found.push_back({id, &wait});
        }
    }
    return found;
}

// A broker's own stall comes first, because it is the cause of the others' waits.
std::optional<SickBrokers::Symptom> SickBrokers::worst_stall(const std::vector<Symptom>& symptoms,
                                                             BrokerId id) {
    const auto rank = [](const Symptom& symptom) {
        return std::pair(is_own_stall(*symptom.wait), symptom.wait->longest_ms);
    };
    std::optional<Symptom> worst;
    for (const Symptom& symptom : symptoms) {
        if (!symptom.wait->is_stalled || !symptom.involves(id)) continue;
        if (!worst || rank(symptom) > rank(*worst)) worst = symptom;
    }
    return worst;
}

bool SickBrokers::explains(const std::vector<Symptom>& symptoms, BrokerId id, std::int64_t factor) {
    const std::optional<Symptom> stall = worst_stall(symptoms, id);
    return stall && std::ranges::all_of(symptoms, [&](const Symptom& symptom) {
               return symptom.involves(id) || SABOTAGED("slowness-is-not-compared") ||
                      symptom.wait->longest_ms <= stall->wait->longest_ms / factor;
           });
}

// Returns the stall that makes this broker the sick one, if any.
std::optional<SickBrokers::Symptom> SickBrokers::diagnose(BrokerId id, const ClusterImage& image,
                                                          Instant now) const {
    const std::vector<Symptom> all = symptoms(id, image, now);
    if (!explains(all, id, sick_factor)) return std::nullopt;
    const bool delays_commits = std::ranges::any_of(all, [id](const Symptom& symptom) {
        return symptom.involves(id) && symptom.wait->is_stalled && !symptom.wait->is_only_trial;
    });
    if (!delays_commits && !SABOTAGED("slow-trial-suspends")) {
        REACHED("slow-trial-is-tolerated");
        return std::nullopt;
    }
    // A broker that is silent, or runs Kafka, is not known to be better off.
    for (const auto& [other, registered] : image.brokers()) {
        if (!is_active(image, other)) continue;
        const auto found = brokers_.find(other);
        if (found == brokers_.end()) return std::nullopt;
        const Duration silence = now - found->second.heard_at;
        if (silence + silence > patience_) return std::nullopt;
    }
    // Both ends of one bad connection explain the stall. The broker that is waited for is
    // suspended, so this one is spared if it only waits.
    const bool is_awaited = std::ranges::any_of(all, [id](const Symptom& symptom) {
        return symptom.wait->is_stalled && symptom.wait->broker_id == id;
    });
    const std::optional<Symptom> stall = worst_stall(all, id);
    ASSERT(stall.has_value(), "a broker that explains the waits has a stall");
    if (!is_awaited && !stalls_itself(id) && explains(all, stall->wait->broker_id, sick_factor))
        return std::nullopt;
    return stall;
}

bool SickBrokers::is_suspended(BrokerId id) const {
    const auto found = brokers_.find(id);
    return found != brokers_.end() && !found->second.suspended_for.empty();
}

bool SickBrokers::stalls_itself(BrokerId id) const {
    const auto found = brokers_.find(id);
    return found != brokers_.end() && std::ranges::any_of(found->second.waits, is_own_stall);
}

std::vector<SickBrokers::Listed> SickBrokers::list(Instant now) const {
    std::vector<Listed> listed;
    for (const auto& [id, broker] : brokers_) {
        if (now - broker.heard_at > patience_ + patience_) continue;
        // Directories come after shards, and a stalled disk is what stalls a shard.
        const auto own = std::find_if(broker.waits.rbegin(), broker.waits.rend(), is_own_stall);
        const std::string reason =
            own == broker.waits.rend() ? broker.suspended_for : Symptom{id, &*own}.text();
        if (!reason.empty()) listed.push_back({id, reason, is_suspended(id)});
    }
    return listed;
}

}  // namespace pabal::controller
