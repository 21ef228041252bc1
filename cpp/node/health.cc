#include "node/health.h"

#include <fmt/format.h>

#include <algorithm>

#include "controller/partition_change.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "runtime/partitions/partitions.h"

namespace pabal::node {

void add_health_metrics(const metadata::BrokerConfig& config, const metadata::ClusterImage& image,
                        Metrics* metrics) {
    Gauge& under_replicated =
        metrics->gauge("pabal_under_replicated_partitions",
                       "Partitions led by this broker that have a replica out of sync.");
    Gauge& under_min_isr = metrics->gauge(
        "pabal_under_min_isr_partitions",
        "Partitions led by this broker that have fewer in-sync replicas than min.insync.replicas.");
    Gauge& offline =
        metrics->gauge("pabal_offline_partitions", "Partitions of the cluster without a leader.");
    Gauge& fenced = metrics->gauge("pabal_fenced_brokers", "Registered brokers that do not serve.");

    for (const auto& [id, broker] : image.brokers()) fenced.add(broker.fenced);
    const metadata::ConfigView settings(config, image);
    for (const auto& topic : image.topics()) {
        for (const metadata::PartitionImage& partition : topic->partitions) {
            offline.add(partition.leader == no_broker);
            const std::size_t in_sync = partition.isr.size();
            if (partition.leader != config.node_id() || in_sync == partition.replicas.size())
                continue;
            // As in Kafka, a replica that a reassignment is still copying is not missing.
            under_replicated.add(in_sync + partition.adding.size() < partition.replicas.size());
            under_min_isr.add(static_cast<std::int64_t>(in_sync) <
                              settings.topic_integer(topic->name, "min.insync.replicas"));
        }
    }
}

void add_replica_metrics(const runtime::Partitions& partitions, Metrics* metrics) {
    Gauge& damaged = metrics->gauge("pabal_damaged_replicas", "Replicas with a damaged segment.");
    Gauge& incomplete = metrics->gauge("pabal_incomplete_replicas",
                                       "Replicas that have lost the end of their log.");
    Gauge& contradicting = metrics->gauge("pabal_contradicting_replicas",
                                          "Replicas with committed records that a leader lacked.");
    Gauge& unwritable =
        metrics->gauge("pabal_unwritable_replicas", "Replicas whose disk refuses writes.");
    for (const runtime::Topic* topic : partitions.topics()) {
        for (const auto& partition : topic->partitions) {
            if (!partition || !partition->log()) continue;
            damaged.add(partition->log()->is_damaged());
            incomplete.add(partition->is_incomplete());
            contradicting.add(partition->fitness().contradicts_leader());
            unwritable.add(partition->fitness().is_unwritable());
        }
    }
}

std::string why_broker_is_behind(const metadata::BrokerConfig& config,
                                 const metadata::ClusterImage& image) {
    const BrokerId self = config.node_id();
    const metadata::BrokerImage* broker = image.broker(self);
    if (!broker || broker->fenced) return "the controller has fenced this broker";
    std::size_t behind_count = 0;
    std::string example;
    for (const auto& topic : image.topics()) {
        for (std::size_t index = 0; index < topic->partitions.size(); ++index) {
            const metadata::PartitionImage& partition = topic->partitions[index];
            // Without a leader there is nobody to catch up with: another broker has to come back.
            if (partition.leader == no_broker) continue;
            using controller::contains;
            if (!contains(partition.replicas, self) || contains(partition.isr, self) ||
                contains(partition.adding, self))
                continue;
            if (behind_count++ == 0) example = fmt::format("{}-{}", topic->name, index);
        }
    }
    if (behind_count == 0) return {};
    if (behind_count == 1) return fmt::format("the replica of {} is not in sync", example);
    return fmt::format("{} replicas are not in sync, such as that of {}", behind_count, example);
}

}  // namespace pabal::node
