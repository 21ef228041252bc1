#include "controller/alter_partition.h"

#include <algorithm>
#include <set>

#include "controller/brokers.h"
#include "controller/partition_change.h"
#include "metadata/cluster_image.h"
#include "metadata/image_records.h"

namespace pabal::controller {
namespace {

using metadata::BrokerImage;
using metadata::ClusterImage;
using metadata::PartitionImage;
using RequestedPartition = wire::AlterPartitionRequest::PartitionData;

constexpr std::int8_t recovering_state = 1;

ErrorCode judge(const RequestedPartition& requested, const Replicas& isr, BrokerId leader,
                const PartitionImage& partition, const ClusterImage& image) {
    // The broker has newer metadata than this controller, which is therefore no longer active.
    if (requested.leader_epoch > partition.leader_epoch ||
        requested.partition_epoch > partition.partition_epoch)
        return ErrorCode::not_controller;
    if (requested.leader_epoch < partition.leader_epoch) return ErrorCode::fenced_leader_epoch;
    if (leader != partition.leader) return ErrorCode::invalid_request;
    if (requested.partition_epoch < partition.partition_epoch)
        return ErrorCode::invalid_update_version;
    for (std::size_t i = 0; i < isr.size(); ++i) {
        const bool twice = std::find(isr.begin(), isr.begin() + static_cast<std::ptrdiff_t>(i),
                                     isr[i]) != isr.begin() + static_cast<std::ptrdiff_t>(i);
        if (twice || !contains(partition.replicas, isr[i])) return ErrorCode::invalid_request;
    }
    if (!contains(isr, leader)) return ErrorCode::invalid_request;
    if (requested.leader_recovery_state < 0 || requested.leader_recovery_state > recovering_state)
        return ErrorCode::invalid_request;
    // KIP-704: a recovering leader is the only in-sync replica, and it recovers only once.
    if (requested.leader_recovery_state == recovering_state &&
        (isr.size() > 1 || !partition.leader_recovering))
        return ErrorCode::invalid_request;
    // Replicas that are already in sync may stay until their broker is known to be gone.
    const Electable electable{image};
    for (BrokerId replica : isr) {
        const bool stays = contains(partition.isr, replica) && is_active(image, replica);
        if (!stays && !electable(partition, replica)) return ErrorCode::ineligible_replica;
    }
    for (const auto& state : requested.new_isr_with_epochs) {
        const BrokerImage* broker = image.broker(state.broker_id);
        if (state.broker_epoch.value() != -1 && broker && broker->epoch != state.broker_epoch)
            return ErrorCode::ineligible_replica;
    }
    return ErrorCode::none;
}

// Each node counts partition epochs for itself, and pabal 0.3 did not count a ClearElrRecord. If
// the leader's epoch differs, this returns the whole partition with a later one, on which all nodes
// then agree. For a leader that merely lags, the record changes nothing.
std::optional<metadata::Record> restated(const TopicId& topic, const RequestedPartition& requested,
                                         BrokerId leader, PartitionImage partition) {
    PartitionEpoch epoch = requested.partition_epoch;
    if (leader != partition.leader || requested.leader_epoch != partition.leader_epoch ||
        epoch == partition.partition_epoch || epoch > PartitionEpoch(INT32_MAX / 2))
        return std::nullopt;
    ++epoch;
    partition.partition_epoch = std::max(partition.partition_epoch, epoch);
    return metadata::partition_record(topic, requested.partition_index, partition);
}

}  // namespace

Outcome<wire::AlterPartitionResponse> alter_partition(const wire::AlterPartitionRequest& request,
                                                      int version,
                                                      const metadata::BrokerConfig& config,
                                                      const ClusterImage& image) {
    Outcome<wire::AlterPartitionResponse> outcome;
    outcome.response.error_code =
        check_broker_epoch(image, request.broker_id, request.broker_epoch);
    if (outcome.response.error_code != ErrorCode::none) return outcome;
    const Electable electable{image};
    std::set<const PartitionImage*> changed;  // A second record would not build on the first.
    for (const auto& requested_topic : request.topics) {
        auto& topic_response = outcome.response.topics.emplace_back();
        topic_response.topic_id = requested_topic.topic_id;
        const auto topic = image.topic(requested_topic.topic_id);
        for (const RequestedPartition& requested : requested_topic.partitions) {
            auto& response = topic_response.partitions.emplace_back();
            response.partition_index = requested.partition_index;
            const PartitionImage* partition =
                topic ? topic->partition(requested.partition_index) : nullptr;
            if (!partition) {
                response.error_code =
                    topic ? ErrorCode::unknown_topic_or_partition : ErrorCode::unknown_topic_id;
                continue;
            }
            Replicas isr = requested.new_isr;
            if (version >= 3) {
                isr.clear();
                for (const auto& state : requested.new_isr_with_epochs)
                    isr.push_back(state.broker_id);
            }
            response.error_code = judge(requested, isr, request.broker_id, *partition, image);
            if (response.error_code != ErrorCode::none) {
                auto record = restated(topic->id, requested, request.broker_id, *partition);
                if (record && changed.insert(partition).second)
                    outcome.records.push_back(std::move(*record));
                continue;
            }
            if (changed.contains(partition)) {
                response.error_code = ErrorCode::invalid_request;
                continue;
            }
            PartitionChange change(electable, config, *topic, requested.partition_index);
            change.isr = std::move(isr);
            change.recovering = requested.leader_recovery_state == recovering_state;
            auto record = change.record();
            response.leader_id = partition->leader;
            response.leader_epoch = partition->leader_epoch;
            response.isr = partition->isr;
            response.partition_epoch = partition->partition_epoch;
            response.leader_recovery_state = requested.leader_recovery_state;
            if (!record) continue;
            changed.insert(partition);
            if (record->isr) response.isr = *record->isr;
            ++response.partition_epoch;
            if (record->leader.value() != -2) {
                if (record->leader != request.broker_id)
                    response.error_code = ErrorCode::new_leader_elected;
                response.leader_id = record->leader;
                ++response.leader_epoch;
            }
            outcome.records.emplace_back(std::move(*record));
        }
    }
    return outcome;
}

}  // namespace pabal::controller
