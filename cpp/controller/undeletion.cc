#include "controller/undeletion.h"

#include <algorithm>

#include "controller/outcome.h"
#include "controller/partition_change.h"
#include "controller/placement.h"

namespace pabal::controller {

Result<std::vector<wire::PartitionRecord>> undeleted_partitions(
    const wire::CreateTopicsRequest::CreatableTopic& topic, const metadata::ClusterImage& image,
    Prng& random) {
    if (const auto other = image.topic(topic.undeleted_id))
        return invalid_request("Topic '" + other->name + "' has the id of the deleted topic.");
    // Kafka reserves the ids that begin with zeros.
    if (std::ranges::count(topic.undeleted_id.value().bytes, 0) >= 8)
        return invalid_request("An undeletion needs the id of the deleted topic.");
    if (topic.undeleted.size() > max_records_per_request) return too_many_records();
    std::vector<wire::PartitionRecord> records;
    for (const auto& kept : topic.undeleted) {
        wire::PartitionRecord record;
        record.topic_id = topic.undeleted_id;
        record.partition_id = PartitionIndex(static_cast<std::int32_t>(records.size()));
        for (const BrokerId broker : kept.replicas) {
            if (!image.broker(broker) || contains(record.replicas, broker)) continue;
            record.replicas.push_back(broker);
            record.directories.push_back(place_directory(image, broker, random));
        }
        for (const BrokerId broker : kept.in_sync) {
            if (contains(record.replicas, broker) && is_active(image, broker) &&
                !contains(record.isr, broker))
                record.isr.push_back(broker);
        }
        const std::string name = topic.name + '-' + std::to_string(records.size());
        if (record.isr.empty())
            return Error{ErrorCode::invalid_replica_assignment,
                         "All brokers that have kept " + name + " are fenced or shutting down."};
        if (kept.leader_epoch <= LeaderEpoch(0) || kept.leader_epoch > LeaderEpoch(INT32_MAX / 2) ||
            kept.unclean_epoch > kept.leader_epoch)
            return invalid_request("The leader epoch of " + name + " is out of range.");
        record.leader = record.isr.front();
        record.leader_epoch = kept.leader_epoch;
        record.unclean_epoch = kept.unclean_epoch;
        record.partition_epoch = PartitionEpoch(0);
        records.push_back(std::move(record));
    }
    return records;
}

}  // namespace pabal::controller
