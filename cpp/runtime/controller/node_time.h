// The wall time of a node: that of its machine, unless most nodes of the cluster contradict it.
// Connects controller::ClusterTime with the clock, the heartbeats, the log and the metrics. Owned
// by the node. Any thread may call it; while the machine's clock is right, `wall_now` takes no
// lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "base/log.h"
#include "base/metrics.h"
#include "controller/cluster_time.h"
#include "io/clock.h"

namespace pabal::metadata {
class ClusterImage;
}
namespace pabal::wire {
struct BrokerHeartbeatRequest;
struct BrokerHeartbeatResponse;
}  // namespace pabal::wire

namespace pabal::runtime {

class NodeTime {
public:
    // `machine` and `log` outlive this object.
    NodeTime(const io::Clock* machine, BrokerId self, const Logger* log);

    // `machine` is the clock of the caller's shard.
    WallTime wall_now(const io::Clock& machine);
    // Returns whether data may be deleted for its age, and logs it when that changes.
    bool allows_expiry();
    bool awaits_confirmation();
    // `time` is null on a node that compares no clocks.
    static void add_metrics(NodeTime* time, Metrics* metrics);

    // The steps of a heartbeat: on the broker, twice on the active controller, and on the broker.
    void fill(wire::BrokerHeartbeatRequest* request);
    void heard(const wire::BrokerHeartbeatRequest& request, const metadata::ClusterImage& image);
    void fill(wire::BrokerHeartbeatResponse* response);
    void answered(const wire::BrokerHeartbeatResponse& response);
    // For an active controller that gets no heartbeats.
    void count_votes(const metadata::ClusterImage& image);

private:
    // Takes the lock and reads the machine's clock.
    std::unique_lock<std::mutex> observe();
    void publish();
    std::int64_t seconds_ahead() const;
    // Heartbeats count in link time, so that advancing policy time is no jump.
    std::int64_t link_milliseconds() const;

    const io::Clock* machine_;
    BrokerId self_;
    const Logger* log_;
    std::mutex mutex_;
    controller::ClusterTime time_;
    std::atomic<std::int64_t> origin_;  // A copy of that of `time_`.
    bool is_wrong_ = false;             // As last logged.
    bool is_paused_ = false;            // As last logged.
};

}  // namespace pabal::runtime
