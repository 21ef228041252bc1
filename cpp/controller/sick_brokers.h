// Decides which brokers are suspended because commits stall on them. Each broker reports what it
// waits for: its own shards and disks, and other brokers. A broker is sick if it takes part in a
// stall, and all waits without it are much shorter. So nothing is handed over when all are slow.
// The log does not contain this state; brokers tell a new active controller that they are
// suspended. Pure; times are link time. See docs/decisions/0070-a-sick-broker-is-suspended.md.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "wire/broker_heartbeat.h"

namespace pabal::controller {

class SickBrokers {
public:
    using Listed = wire::BrokerHeartbeatResponse::SickBroker;

    // `config` outlives this object. With `counts_relapses`, each suspension lasts twice as long as
    // the broker's previous one, and a session that expires again counts as a sickness.
    SickBrokers(const metadata::BrokerConfig* config, bool counts_relapses);

    // Forgets everything, because this controller has become active.
    void begin() { brokers_.clear(); }
    // Takes a heartbeat of a registered broker, and decides on that broker.
    void heard(const wire::BrokerHeartbeatRequest& heartbeat, const metadata::ClusterImage& image,
               Instant now);
    // `last_offset` is that of the metadata before the broker is fenced.
    void session_expired(BrokerId id, Offset last_offset, Instant now);
    // Returns whether the broker has yet to learn that its session expired. It stays fenced until
    // then, because it may have been silent for a stall that it cannot report yet.
    bool is_unaware(const wire::BrokerHeartbeatRequest& heartbeat) const;

    bool is_suspended(BrokerId id) const;
    // Returns whether one of the broker's own shards or disks is stalled.
    bool stalls_itself(BrokerId id) const;
    // Returns the running brokers for which either holds.
    std::vector<Listed> list(Instant now) const;

private:
    using Wait = wire::BrokerHeartbeatRequest::CommitWait;

    struct Broker {
        BrokerEpoch epoch{-1};
        Instant heard_at;
        std::vector<Wait> waits;
        Instant inactive_at;        // When it was last seen fenced or suspended.
        std::string suspended_for;  // Empty unless it is suspended.
        Instant sick_at;
        std::optional<Offset> expired_after;
        Duration probation;  // How long it has to be well; zero before its first sickness.
    };
    // A wait of the broker `waiter`.
    struct Symptom {
        BrokerId waiter;
        const Wait* wait;

        bool involves(BrokerId id) const { return waiter == id || wait->broker_id == id; }
        std::string text() const;
    };

    bool serves(BrokerId id, const metadata::ClusterImage& image, Instant now) const;
    std::vector<Symptom> symptoms(BrokerId suspect, const metadata::ClusterImage& image,
                                  Instant now) const;
    static std::optional<Symptom> worst_stall(const std::vector<Symptom>& symptoms, BrokerId id);
    static bool explains(const std::vector<Symptom>& symptoms, BrokerId id, std::int64_t factor);
    std::optional<Symptom> diagnose(BrokerId id, const metadata::ClusterImage& image,
                                    Instant now) const;
    void count_sickness(Broker* broker, Instant now) const;
    void review_suspension(BrokerId id, const metadata::ClusterImage& image, Instant now);
    void recall_stand_ins(BrokerId sick, const metadata::ClusterImage& image, Instant now);

    const metadata::BrokerConfig* config_;
    Duration patience_;
    bool counts_relapses_;
    std::map<BrokerId, Broker> brokers_;
};

}  // namespace pabal::controller
