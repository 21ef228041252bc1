// Whether this broker can commit. Its heartbeats tell the active controller what it waits for
// (commit_waits.h), and the controller suspends a sick broker (controller/sick_brokers.h). A broker
// that is cut off or stalled may never see the metadata that replaces it, so it also works out
// which others may have taken over: its *successors*. Owned by the node; lives on the first shard.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/metrics.h"
#include "io/clock.h"
#include "runtime/membership/commit_waits.h"
#include "wire/broker_heartbeat.h"

namespace pabal::runtime {

class ControllerLink;

class BrokerHealth {
public:
    using SickBroker = wire::BrokerHeartbeatResponse::SickBroker;
    using SuccessorsChanged = std::function<void(const std::vector<BrokerId>&)>;

    // All arguments outlive this object. `is_disk_stalled` tells whether a test has stalled the
    // disk, which is then known not to be merely slow.
    BrokerHealth(Partitions* partitions, Peers* peers, const ControllerLink* link,
                 const metadata::BrokerConfig* config, const Logger* log,
                 SuccessorsChanged successors_changed, std::function<bool()> is_disk_stalled);

    // To be called when the broker serves, and then with each new image. The only broker of a
    // cluster is checked only if it has probes that could show the result.
    void watch();
    void stop();
    // After stop() and the end of Peers.
    io::Task<void> ended() { return waits_.ended(); }

    void fill(wire::BrokerHeartbeatRequest* heartbeat) const;
    void answered(const wire::BrokerHeartbeatResponse& response);
    // Whether a heartbeat would neither tell nor change anything.
    bool is_quiet() const { return stalled_.empty() && sick_brokers_.empty(); }

    // As the controller last listed them.
    const std::vector<SickBroker>& sick_brokers() const { return sick_brokers_; }
    // Returns the shard or log directory that has stopped answering, or null.
    const CommitWaits::Part* hung_part() const;
    // Returns why clients should use other brokers; empty if there is no reason.
    std::string why_unfit() const;
    void add_metrics(Metrics* metrics) const;

private:
    // The end of the controller's metadata at some time.
    struct Milestone {
        Offset offset;
        Instant time;
    };

    void check(Duration delay);
    void log_stalls();
    void follow_controller();
    bool may_have_been_replaced() const;
    std::vector<BrokerId> find_successors() const;

    io::Clock* clock_;
    const ControllerLink* link_;
    const metadata::BrokerConfig* config_;
    const Logger* log_;
    SuccessorsChanged successors_changed_;
    std::function<bool()> is_disk_stalled_;
    CommitWaits waits_;
    io::TimerId timer_ = 0;
    bool stopped_ = false;

    std::set<std::string> stalled_;  // The names of the parts.
    std::vector<SickBroker> sick_brokers_;
    std::string suspended_for_;
    Offset suspended_at_{-1};           // The metadata up to here contains the suspension.
    std::optional<Milestone> awaited_;  // The oldest that this broker has not applied.
    Instant current_at_;                // Its metadata was the controller's at this time.
    Instant answered_at_;
    std::vector<BrokerId> successors_;
};

}  // namespace pabal::runtime
