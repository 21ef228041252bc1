#include "controller/directories.h"

#include <algorithm>
#include <optional>
#include <set>

#include "controller/brokers.h"
#include "controller/partition_change.h"
#include "metadata/cluster_image.h"

namespace pabal::controller {
namespace {

using metadata::BrokerImage;
using metadata::ClusterImage;
using metadata::PartitionImage;

}  // namespace

Outcome<wire::AssignReplicasToDirsResponse> assign_directories(
    const wire::AssignReplicasToDirsRequest& request, const metadata::BrokerConfig& config,
    const ClusterImage& image) {
    Outcome<wire::AssignReplicasToDirsResponse> outcome;
    outcome.response.error_code =
        image.metadata_version() < first_level_with_directories
            ? ErrorCode::unsupported_version
            : check_broker_epoch(image, request.broker_id, request.broker_epoch);
    if (outcome.response.error_code != ErrorCode::none) return outcome;
    const BrokerId id = request.broker_id;
    const BrokerImage& broker = *image.broker(id);
    std::set<const PartitionImage*> changed;  // A second record would not build on the first.
    for (const auto& requested_directory : request.directories) {
        const bool online = has_online(broker, requested_directory.id);
        const Electable electable{image, online ? no_broker : id, no_broker, id,
                                  requested_directory.id};
        auto& directory = outcome.response.directories.emplace_back();
        directory.id = requested_directory.id;
        for (const auto& requested_topic : requested_directory.topics) {
            auto& topic_response = directory.topics.emplace_back();
            topic_response.topic_id = requested_topic.topic_id;
            const auto topic = image.topic(requested_topic.topic_id);
            for (const auto& requested : requested_topic.partitions) {
                auto& response = topic_response.partitions.emplace_back();
                response.partition_index = requested.partition_index;
                const PartitionImage* partition =
                    topic ? topic->partition(requested.partition_index) : nullptr;
                if (!partition) {
                    response.error_code =
                        topic ? ErrorCode::unknown_topic_or_partition : ErrorCode::unknown_topic_id;
                    continue;
                }
                const auto& replicas = partition->replicas;
                const auto place = std::find(replicas.begin(), replicas.end(), id);
                if (place == replicas.end()) {
                    response.error_code = ErrorCode::not_leader_or_follower;
                    continue;
                }
                if (changed.contains(partition)) {
                    response.error_code = ErrorCode::invalid_request;
                    continue;
                }
                PartitionChange change(electable, config, *topic, requested.partition_index);
                change.directories.resize(replicas.size());
                change.directories[static_cast<std::size_t>(place - replicas.begin())] =
                    requested_directory.id;
                if (!online) change.isr = without(partition->isr, id);
                auto record = change.record();
                if (!record) continue;
                changed.insert(partition);
                outcome.records.emplace_back(std::move(*record));
            }
        }
    }
    return outcome;
}

}  // namespace pabal::controller
