#include "links/cluster_reader.h"

#include <algorithm>

#include "client/refusal.h"
#include "metadata/broker_config.h"
#include "wire/describe_configs.h"
#include "wire/list_offsets.h"
#include "wire/metadata.h"

namespace pabal::links {
namespace {

using client::NamedPartition;

client::Brokers::Options options_for(std::vector<io::Address> bootstrap, std::string client_id,
                                     std::shared_ptr<rpc::Credentials> credentials) {
    client::Brokers::Options options;
    options.bootstrap = std::move(bootstrap);
    options.client_id = std::move(client_id);
    options.credentials = std::move(credentials);
    options.request_timeout = options.connect_timeout = ClusterReader::timeout;
    return options;
}

SeenTopic topic_in(const wire::MetadataResponse::MetadataResponseTopic& described) {
    SeenTopic topic{described.topic_id, described.error_code, described.is_internal};
    topic.partitions.resize(described.partitions.size());
    for (const auto& partition : described.partitions) {
        const auto index = static_cast<std::size_t>(partition.partition_index.value());
        if (index >= topic.partitions.size()) continue;
        topic.partitions[index] = {partition.leader_id, partition.leader_epoch};
        // A partition that is being moved has more replicas.
        const std::size_t count = partition.replica_nodes.size();
        if (topic.replica_count == 0 || count < topic.replica_count) topic.replica_count = count;
    }
    return topic;
}

}  // namespace

bool serves(const client::Channel& channel, wire::ApiKey api, std::int16_t version) {
    return channel.served().version_of(api, channel.address(), {version, INT16_MAX}).ok();
}

Error refusal(ErrorCode code, std::string_view operation, const std::string& name) {
    return client::not_authorized(code, operation, name)
        .value_or(Error{code, std::string(error_name(code)) + " for " + name});
}

ClusterReader::ClusterReader(const io::Ports* ports, std::vector<io::Address> bootstrap,
                             std::string client_id, std::shared_ptr<rpc::Credentials> credentials)
    : brokers(ports, ports->random.fork(client_id),
              options_for(std::move(bootstrap), client_id, std::move(credentials))) {}

io::Task<Result<SeenCluster>> ClusterReader::describe(
    std::optional<std::vector<std::string>> topics) {
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = false;
    if (topics) {
        auto& requested = request.topics.emplace();
        for (std::string& name : *topics) requested.emplace_back().name = std::move(name);
    }
    auto response = co_await brokers.call_any<wire::MetadataResponse>(std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    const Instant at_once;
    auto channel = co_await brokers.any_channel(at_once);
    if (!channel.ok()) co_return channel.error();
    if (!serves(**channel, wire::ApiKey::metadata, 10)) {
        co_return Error{ErrorCode::unsupported_version,
                        io::text((*channel)->address()) +
                            " has no topic ids; a link needs Apache Kafka 2.8 or newer"};
    }
    SeenCluster cluster;
    cluster.id = response->cluster_id.value_or("");
    brokers.options().home->set(cluster.id);
    for (const auto& broker : response->brokers) {
        brokers.learn(broker.node_id, broker.host, broker.port);
        cluster.brokers[broker.node_id] = {broker.host, static_cast<std::uint16_t>(broker.port)};
    }
    for (const auto& topic : response->topics) {
        if (topic.name) cluster.topics[*topic.name] = topic_in(topic);
    }
    co_return cluster;
}

io::Task<Result<std::map<std::string, Result<SeenSettings>>>> ClusterReader::settings(
    std::vector<std::string> names, metadata::ResourceType type) {
    const auto own = type == metadata::ResourceType::group ? metadata::ConfigSource::group
                                                           : metadata::ConfigSource::topic;
    std::map<std::string, Result<SeenSettings>> all;
    while (!names.empty()) {
        wire::DescribeConfigsRequest request;
        for (; !names.empty() && request.resources.size() < most_in_request; names.pop_back()) {
            auto& resource = request.resources.emplace_back();
            resource.resource_type = static_cast<std::int8_t>(type);
            resource.resource_name = names.back();
        }
        auto response =
            co_await brokers.call_any<wire::DescribeConfigsResponse>(std::move(request), timeout);
        if (!response.ok()) co_return response.error();
        for (const auto& result : response->results) {
            const std::string& name = result.resource_name;
            if (result.error_code != ErrorCode::none) {
                all.emplace(name, refusal(result.error_code, "DESCRIBE_CONFIGS", name));
                continue;
            }
            SeenSettings settings;
            for (const auto& each : result.configs) {
                const auto source = static_cast<metadata::ConfigSource>(each.config_source);
                if (each.value) settings[each.name] = {*each.value, source == own};
            }
            all.emplace(name, std::move(settings));
        }
    }
    co_return all;
}

io::Task<std::map<NamedPartition, Result<Offset>>> ClusterReader::ends(
    const SeenCluster* cluster, std::vector<NamedPartition> partitions, BrokerId replica_id) {
    constexpr std::int64_t latest_timestamp = -1;
    return list_offsets(cluster, std::move(partitions), latest_timestamp, replica_id);
}

io::Task<std::map<NamedPartition, Result<Offset>>> ClusterReader::starts(
    const SeenCluster* cluster, std::vector<NamedPartition> partitions) {
    constexpr std::int64_t earliest_timestamp = -2;
    return list_offsets(cluster, std::move(partitions), earliest_timestamp, no_broker);
}

io::Task<std::map<NamedPartition, Result<Offset>>> ClusterReader::list_offsets(
    const SeenCluster* cluster, std::vector<NamedPartition> partitions, std::int64_t timestamp,
    BrokerId replica_id) {
    std::map<NamedPartition, Result<Offset>> offsets;
    std::map<BrokerId, wire::ListOffsetsRequest> requests;
    std::ranges::sort(partitions);
    for (const NamedPartition& name : partitions) {
        const auto topic = cluster->topics.find(name.topic);
        const auto index = static_cast<std::size_t>(name.partition.value());
        const bool exists =
            topic != cluster->topics.end() && index < topic->second.partitions.size();
        if (!exists || topic->second.partitions[index].leader == no_broker) {
            const char* lacking = exists ? " has no leader" : " does not exist";
            offsets.emplace(name, Error{ErrorCode::leader_not_available, text(name) + lacking});
            continue;
        }
        const auto& partition = topic->second.partitions[index];
        auto& topics = requests[partition.leader].topics;
        if (topics.empty() || topics.back().name != name.topic)
            topics.emplace_back().name = name.topic;
        topics.back().partitions.push_back({name.partition, partition.leader_epoch, timestamp});
    }
    for (auto& entry : requests) {
        const BrokerId leader = entry.first;
        entry.second.replica_id = replica_id;
        wire::ListOffsetsRequest request = entry.second;
        auto response =
            co_await brokers.call<wire::ListOffsetsResponse>(leader, std::move(request), timeout);
        if (!response.ok()) {
            for (const auto& topic : entry.second.topics) {
                for (const auto& each : topic.partitions)
                    offsets.emplace(NamedPartition{topic.name, each.partition_index},
                                    response.error());
            }
            continue;
        }
        for (const auto& topic : response->topics) {
            for (const auto& each : topic.partitions) {
                offsets.emplace(NamedPartition{topic.name, each.partition_index},
                                each.error_code == ErrorCode::none
                                    ? Result<Offset>(each.offset)
                                    : refusal(each.error_code, "DESCRIBE", topic.name));
            }
        }
    }
    co_return offsets;
}

}  // namespace pabal::links
