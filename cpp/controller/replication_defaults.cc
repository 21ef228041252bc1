#include "controller/replication_defaults.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "controller/eligible_leaders.h"
#include "metadata/image_records.h"

namespace pabal::controller {
namespace {

constexpr std::int64_t founded_replica_count = 3;

metadata::Record cluster_setting(std::string_view name, std::int64_t value) {
    return metadata::config_record({metadata::ResourceType::broker, ""}, std::string(name),
                                   std::to_string(value));
}

// Returns the minimum of `registration` if that of the node's `last` one was lower, otherwise 0.
// Kafka and older versions of pabal register none, so neither a takeover nor an upgrade raises it.
std::int16_t raised_minimum(const auto& registration, const auto* last) {
    if (!last || !last->features.contains(file_minimum)) return 0;
    for (const auto& [name, least, most] : registration.features) {
        if (name == file_minimum && most > last->features.at(file_minimum).max) return most;
    }
    return 0;
}

}  // namespace

void replicate_new_cluster(const metadata::BrokerConfig& config, std::size_t voter_count,
                           std::vector<metadata::Record>& records) {
    // A dynamic quorum may begin with one voter, whose file names the others.
    const std::size_t count = std::max(voter_count, config.quorum_bootstrap_servers().size());
    if (count < founded_replica_count || !config.boolean("pabal.new.cluster.replicated")) return;
    if (!config.is_set(metadata::default_replication_factor)) {
        records.push_back(
            cluster_setting(metadata::default_replication_factor, founded_replica_count));
    } else if (config.integer(metadata::default_replication_factor) < founded_replica_count) {
        return;  // With a minimum of two, one stopped broker would stop the writes.
    }
    if (!config.is_set(min_in_sync_replicas))
        records.push_back(cluster_setting(min_in_sync_replicas, founded_replica_count - 1));
}

int default_replica_count(const metadata::BrokerConfig& config,
                          const metadata::ClusterImage& image) {
    const std::int64_t wanted =
        metadata::ConfigView(config, image).broker_integer(metadata::default_replication_factor);
    if (config.is_set(metadata::default_replication_factor)) return static_cast<int>(wanted);
    // Where controllers are brokers too, a topic is refused until they have registered as such.
    const std::size_t expected_count =
        config.is_broker() ? std::max(config.quorum_voters().size(), image.controllers().size())
                           : 0;
    const std::size_t count = std::max({image.brokers().size(), expected_count, std::size_t{1}});
    return static_cast<int>(std::min(wanted, static_cast<std::int64_t>(count)));
}

std::int16_t minimum_in(const metadata::BrokerConfig& config) {
    return static_cast<std::int16_t>(
        std::min<std::int64_t>(config.integer(min_in_sync_replicas), INT16_MAX));
}

void follow_raised_minimum(const metadata::ClusterImage& image,
                           std::vector<metadata::Record>& records) {
    std::int16_t raised = 0;
    for (const metadata::Record& record : records) {
        if (const auto* node = std::get_if<wire::RegisterBrokerRecord>(&record.content))
            raised = raised_minimum(*node, image.broker(node->broker_id));
        if (const auto* node = std::get_if<wire::RegisterControllerRecord>(&record.content))
            raised = raised_minimum(*node, image.controllers().find(node->controller_id));
    }
    const metadata::ConfigResource cluster{metadata::ResourceType::broker, ""};
    const metadata::ConfigMap& settings = image.config(cluster.type, cluster.name);
    const auto stored = settings.find(min_in_sync_replicas);
    // Without a cluster-wide value, each node uses that of its file anyway.
    if (stored == settings.end() || raised <= std::atoi(stored->second.c_str())) return;
    metadata::ClusterImage after = image;
    for (const metadata::Record& record : records) static_cast<void>(after.replay(record, nullptr));
    records.push_back(cluster_setting(min_in_sync_replicas, raised));
    forget_eligible(cluster, after, records);
}

}  // namespace pabal::controller
