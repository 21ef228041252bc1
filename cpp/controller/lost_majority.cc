#include "controller/lost_majority.h"

#include <algorithm>

#include "base/plural.h"
#include "controller/partition_change.h"
#include "metadata/image_records.h"

namespace pabal::controller {
namespace {

// Less than the leap by which clients know the fail-over of a link.
constexpr std::int32_t skipped_epochs = 100;

// Returns a line for each topic that has such partitions.
std::string partitions_where(const metadata::ClusterImage& image, const auto& holds) {
    std::string lines;
    for (const auto& topic : image.topics()) {
        std::string indexes;
        for (std::size_t index = 0; index < topic->partitions.size(); ++index) {
            if (holds(topic->partitions[index])) indexes += ' ' + std::to_string(index);
        }
        if (!indexes.empty()) lines += "  " + topic->name + ':' + indexes + '\n';
    }
    return lines;
}

}  // namespace

std::vector<metadata::Record> records_after_lost_majority(const metadata::ClusterImage& image) {
    std::vector<metadata::Record> records;
    for (const auto& [id, broker] : image.brokers())
        records.emplace_back(wire::FenceBrokerRecord{id, broker.epoch});
    for (const auto& topic : image.topics()) {
        for (PartitionIndex index(0); const metadata::PartitionImage& known : topic->partitions) {
            metadata::PartitionImage partition = known;
            partition.leader = no_broker;
            partition.leader_epoch = known.leader_epoch + skipped_epochs;
            partition.partition_epoch = known.partition_epoch + skipped_epochs;
            if (known.replicas.size() > 1) {
                partition.isr = partition.eligible_leader_replicas = {};
                partition.formerly_eligible = known.replicas;
                std::erase_if(partition.formerly_eligible,
                              [&](BrokerId replica) { return !was_complete(known, replica); });
            }
            records.push_back(metadata::partition_record(topic->id, index, partition));
            ++index;
        }
    }
    return records;
}

std::string losses_without_majority(const metadata::ClusterImage& image,
                                    const std::vector<BrokerId>& lost) {
    const auto survives = [&](BrokerId replica) { return !contains(lost, replica); };
    const auto is_gone = [&](const metadata::PartitionImage& partition) {
        return std::ranges::none_of(partition.replicas, survives);
    };
    const auto lags = [&](const metadata::PartitionImage& partition) {
        return !is_gone(partition) &&
               std::ranges::none_of(partition.replicas, [&](BrokerId replica) {
                   return survives(replica) && was_complete(partition, replica);
               });
    };
    std::string text;
    if (const std::string lines = partitions_where(image, is_gone); !lines.empty())
        text +=
            "These partitions are only on other controllers, and lose ALL records with them:\n" +
            lines;
    if (const std::string lines = partitions_where(image, lags); !lines.empty())
        text +=
            "These partitions were in sync only on other controllers, and may lose their newest "
            "records:\n" +
            lines;
    if (!text.empty()) return text;
    return "As of that change, the surviving nodes had an in-sync replica of every partition (" +
           counted(image.partition_count(), "partition") + " of " +
           counted(image.topic_count(), "topic") + ").\n";
}

}  // namespace pabal::controller
