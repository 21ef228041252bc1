// Keeps the controller informed about the replicas of a shard. A replica that withdraws
// (replication/fitness.h) is assigned to the lost directory, which every version of the controller
// understands. The logs that the controller has to compare go into the broker's heartbeats. Owned
// by Partitions; lives on the shard.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "base/ids.h"
#include "io/task.h"
#include "wire/broker_heartbeat.h"

namespace pabal::runtime {

class Partition;
struct PartitionContext;

using ReportedLog = wire::BrokerHeartbeatRequest::ReportedLog;

class ConditionReports {
public:
    struct Recipients {
        std::function<void(TopicPartition, DirectoryId)> assign;
        // Replaces the partition's report; nothing takes it back.
        std::function<void(TopicPartition, std::optional<ReportedLog>)> report;
    };
    // `context` outlives this object.
    ConditionReports(const PartitionContext* context, Recipients recipients)
        : context_(context), recipients_(std::move(recipients)) {}

    // To be called when the partition's metadata or its condition has changed.
    void review(Partition& partition);

private:
    void review_withdrawal(Partition& partition);
    io::Task<void> await_room(std::shared_ptr<Partition> partition);

    const PartitionContext* context_;
    Recipients recipients_;
    std::set<TopicPartition> reported_;
    std::set<TopicPartition> withdrawn_;
    std::set<const Partition*> awaiting_room_;
};

}  // namespace pabal::runtime
