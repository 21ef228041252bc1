// The life of this node's broker in the cluster. It registers with the active controller, sends
// heartbeats with the offset up to which it has read the metadata log, is unfenced once it has
// caught up, hands over its leaderships before it stops, and registers again if the controller has
// dropped it. Owned by the node; lives on its shard.
//
//   unregistered
//     -> fenced          the controller accepted the registration
//   fenced
//     -> serving         the controller has unfenced it, and this node has applied that
//     -> unregistered    the controller has another process with its id, or none
//   serving
//     -> fenced          the controller received no heartbeats, or has suspended the broker
//     -> shutting down   shut_down
//   shutting down
//     -> ended           other brokers lead its partitions where they can
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/task.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_delta.h"
#include "runtime/membership/broker_health.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/condition_reports.h"

namespace pabal {
class Logger;
}
namespace pabal::wire {
struct BrokerRegistrationRequest;
}

namespace pabal::runtime {

class BrokerLifecycle {
public:
    struct Options {
        std::string cluster_id;
        Uuid incarnation;                           // Of this process; the same for its controller.
        std::vector<metadata::Endpoint> endpoints;  // With the ports in use.
        std::vector<DirectoryId> directories;
        BrokerEpoch previous_epoch{-1};  // Of the last run, if it ended with a clean shutdown.
        // Returns the directories that are cordoned now.
        std::function<std::vector<DirectoryId>()> cordoned;
        NodeTime* time = nullptr;  // Null if no clocks are compared.
        BrokerHealth* health = nullptr;
    };
    // All arguments outlive this object.
    BrokerLifecycle(io::Clock* clock, const metadata::BrokerConfig* config, Controller* controller,
                    ControllerLink* link, MetadataPublisher* publisher, const Logger* log,
                    Options options);
    ~BrokerLifecycle();

    // Registers, and ends once the broker is unfenced and this node has applied that; at once on an
    // active controller without other voters. An error means that the broker cannot join this
    // cluster; trying again would not help.
    io::Task<Status> start();
    // Controlled shutdown: hands over leaderships while everything is still running. Ends when the
    // controller agrees, when no other broker or controller is left, or at the deadline.
    io::Task<void> shut_down(Instant deadline);
    // Ends the heartbeats. The link was stopped before.
    io::Task<void> stop();

    // -1 before the registration.
    BrokerEpoch epoch() const { return epoch_; }
    // Reports a failed log directory, so that the controller moves leadership of its partitions.
    void directory_failed(DirectoryId directory);
    // Replaces what the heartbeats say about the partition's log.
    void report_log(const TopicPartition& partition, const std::optional<ReportedLog>& log);
    // Asks the controller to fence this broker, which can no longer serve.
    void give_up();

private:
    wire::BrokerRegistrationRequest registration() const;
    io::Task<Status> register_broker();
    // Sends a heartbeat. True if the controller lets the broker shut down.
    io::Task<bool> send_heartbeat();
    io::Task<void> send_heartbeats();
    io::Task<void> pause(Duration time);
    void published();
    // Returns the cordoned directories, if the controller has others.
    std::optional<std::vector<DirectoryId>> cordon_to_report() const;
    bool serves() const;
    bool is_alone() const;
    void wake();

    io::Clock* clock_;
    const metadata::BrokerConfig* config_;
    Controller* controller_;
    ControllerLink* link_;
    MetadataPublisher* publisher_;
    const Logger* log_;
    Options options_;
    Duration interval_;
    BrokerEpoch epoch_{-1};
    std::set<DirectoryId> failed_directories_;
    std::map<TopicPartition, ReportedLog> logs_;
    std::set<BrokerId> leaving_;  // Other brokers in controlled shutdown.
    bool registered_ = false;
    bool want_shut_down_ = false;
    bool want_fence_ = false;
    bool failures_reported_ = true;  // The controller knows all failed directories.
    bool may_end_ = false;
    bool heartbeat_due_ = false;  // The next heartbeat is due at once.
    bool stopped_ = false;
    bool running_ = false;
    std::optional<Error> refused_;
    io::Condition changed_;  // Awaited by send_heartbeats(), start(), shut_down() and stop().
};

}  // namespace pabal::runtime
