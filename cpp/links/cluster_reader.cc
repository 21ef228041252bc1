#include "links/cluster_reader.h"

#include <algorithm>

#include "client/refusal.h"
#include "metadata/broker_config.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/describe_configs.h"
#include "wire/describe_share_group_offsets.h"
#include "wire/list_groups.h"
#include "wire/list_offsets.h"
#include "wire/metadata.h"
#include "wire/offset_fetch.h"

namespace pabal::links {
namespace {

using client::NamedPartition;

constexpr std::size_t most_in_request = 500;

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

bool serves(const client::Channel& channel, wire::ApiKey api, std::int16_t version) {
    return channel.served().version_of(api, channel.address(), {version, INT16_MAX}).ok();
}

// Adds the offsets of one group, from either form of the response.
template <class Group>
Status add_offsets(const std::string& id, const Group& group,
                   const std::map<TopicId, std::string>& names,
                   std::map<std::string, GroupOffsets>* groups) {
    // The group was deleted since it was listed.
    if (group.error_code == ErrorCode::group_id_not_found) return {};
    if (group.error_code != ErrorCode::none) return refusal(group.error_code, "DESCRIBE", id);
    for (const auto& topic : group.topics) {
        std::string name = topic.name;
        if constexpr (requires { topic.topic_id; }) {
            if (name.empty() && names.contains(topic.topic_id)) name = names.at(topic.topic_id);
        }
        for (const auto& each : topic.partitions) {
            const bool is_unstable = each.error_code == ErrorCode::unstable_offset_commit;
            if (each.committed_offset < Offset(0) && !is_unstable) continue;
            (*groups)[id][{name, each.partition_index}] = {
                each.committed_offset, each.committed_leader_epoch, each.metadata.value_or("")};
        }
    }
    return {};
}

// Adds the offsets of groups that `broker` coordinates. Before Kafka 3.0, each needs a request.
io::Task<Status> fetch_offsets(client::Brokers* brokers, BrokerId broker,
                               std::vector<std::string> ids,
                               const std::map<TopicId, std::string>* names,
                               std::map<std::string, GroupOffsets>* groups) {
    const Duration timeout = ClusterReader::timeout;
    auto channel = co_await brokers->channel(broker, client::Purpose::control);
    if (!channel.ok()) co_return channel.error();
    const bool takes_many = serves(**channel, wire::ApiKey::offset_fetch, 8);
    while (!ids.empty()) {
        wire::OffsetFetchRequest request;
        const std::string only = takes_many ? "" : ids.back();
        request.group_id = only;
        request.require_stable = true;
        if (!takes_many) {
            request.topics.reset();
            ids.pop_back();
        }
        for (; takes_many && !ids.empty() && request.groups.size() < most_in_request;
             ids.pop_back())
            request.groups.emplace_back().group_id = ids.back();
        auto response =
            co_await brokers->call<wire::OffsetFetchResponse>(broker, std::move(request), timeout);
        if (!response.ok()) co_return response.error();
        Status status = add_offsets(only, *response, *names, groups);
        for (const auto& group : response->groups) {
            if (status.ok()) status = add_offsets(group.group_id, group, *names, groups);
        }
        if (!status.ok()) co_return status;
    }
    co_return Status();
}

// The same for share groups.
io::Task<Status> fetch_start_offsets(client::Brokers* brokers, BrokerId broker,
                                     std::vector<std::string> ids,
                                     std::map<std::string, GroupOffsets>* groups) {
    const Duration timeout = ClusterReader::timeout;
    while (!ids.empty()) {
        wire::DescribeShareGroupOffsetsRequest request;
        for (; !ids.empty() && request.groups.size() < most_in_request; ids.pop_back())
            request.groups.push_back({ids.back(), std::nullopt});
        auto response = co_await brokers->call<wire::DescribeShareGroupOffsetsResponse>(
            broker, std::move(request), timeout);
        if (!response.ok()) co_return response.error();
        for (const auto& group : response->groups) {
            const std::string& id = group.group_id;
            if (group.error_code != ErrorCode::none)
                co_return refusal(group.error_code, "DESCRIBE", id);
            for (const auto& topic : group.topics) {
                for (const auto& each : topic.partitions) {
                    if (each.error_code != ErrorCode::none)
                        co_return refusal(each.error_code, "DESCRIBE", id);
                    if (each.start_offset < Offset(0)) continue;
                    (*groups)[id][{topic.topic_name, each.partition_index}] = {
                        each.start_offset, no_leader_epoch, "", true};
                }
            }
        }
    }
    co_return Status();
}

}  // namespace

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
    std::vector<std::string> topics) {
    std::map<std::string, Result<SeenSettings>> all;
    while (!topics.empty()) {
        wire::DescribeConfigsRequest request;
        for (; !topics.empty() && request.resources.size() < most_in_request; topics.pop_back()) {
            auto& resource = request.resources.emplace_back();
            resource.resource_type = static_cast<std::int8_t>(metadata::ResourceType::topic);
            resource.resource_name = topics.back();
        }
        auto response =
            co_await brokers.call_any<wire::DescribeConfigsResponse>(std::move(request), timeout);
        if (!response.ok()) co_return response.error();
        for (const auto& result : response->results) {
            const std::string& topic = result.resource_name;
            if (result.error_code != ErrorCode::none) {
                all.emplace(topic, refusal(result.error_code, "DESCRIBE_CONFIGS", topic));
                continue;
            }
            SeenSettings settings;
            for (const auto& each : result.configs) {
                const auto source = static_cast<metadata::ConfigSource>(each.config_source);
                if (each.value)
                    settings[each.name] = {*each.value, source == metadata::ConfigSource::topic};
            }
            all.emplace(topic, std::move(settings));
        }
    }
    co_return all;
}

io::Task<std::map<NamedPartition, Result<Offset>>> ClusterReader::ends(
    const SeenCluster* cluster, std::vector<NamedPartition> partitions, BrokerId replica_id) {
    constexpr std::int64_t latest_timestamp = -1;
    std::map<NamedPartition, Result<Offset>> ends;
    std::map<BrokerId, wire::ListOffsetsRequest> requests;
    std::ranges::sort(partitions);
    for (const NamedPartition& name : partitions) {
        const auto topic = cluster->topics.find(name.topic);
        const auto index = static_cast<std::size_t>(name.partition.value());
        const bool exists =
            topic != cluster->topics.end() && index < topic->second.partitions.size();
        if (!exists || topic->second.partitions[index].leader == no_broker) {
            const char* lacking = exists ? " has no leader" : " does not exist";
            ends.emplace(name, Error{ErrorCode::leader_not_available, text(name) + lacking});
            continue;
        }
        const auto& partition = topic->second.partitions[index];
        auto& topics = requests[partition.leader].topics;
        if (topics.empty() || topics.back().name != name.topic)
            topics.emplace_back().name = name.topic;
        topics.back().partitions.push_back(
            {name.partition, partition.leader_epoch, latest_timestamp});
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
                    ends.emplace(NamedPartition{topic.name, each.partition_index},
                                 response.error());
            }
            continue;
        }
        for (const auto& topic : response->topics) {
            for (const auto& each : topic.partitions) {
                ends.emplace(NamedPartition{topic.name, each.partition_index},
                             each.error_code == ErrorCode::none
                                 ? Result<Offset>(each.offset)
                                 : refusal(each.error_code, "DESCRIBE", topic.name));
            }
        }
    }
    co_return ends;
}

io::Task<Result<std::map<std::string, GroupOffsets>>> ClusterReader::groups(
    const SeenCluster* cluster, const metadata::TopicPattern* pattern) {
    const auto stored = cluster->topics.find(std::string(runtime::group_topic));
    const auto is_leaderless = [](const auto& each) { return each.leader == no_broker; };
    if (stored != cluster->topics.end() &&
        std::ranges::any_of(stored->second.partitions, is_leaderless))
        co_return Error{ErrorCode::coordinator_not_available, "some groups have no coordinator"};

    std::map<TopicId, std::string> names;
    for (const auto& [name, topic] : cluster->topics) names.emplace(topic.id, name);
    std::map<std::string, GroupOffsets> groups;
    for (const auto& entry : cluster->brokers) {
        const BrokerId broker = entry.first;
        wire::ListGroupsRequest listing;
        auto listed =
            co_await brokers.call<wire::ListGroupsResponse>(broker, std::move(listing), timeout);
        if (!listed.ok()) co_return listed.error();
        if (listed->error_code != ErrorCode::none)
            co_return refusal(listed->error_code, "DESCRIBE", "the list of groups");
        std::vector<std::string> ids, share_ids;
        for (const auto& group : listed->groups) {
            if (!pattern->matches(group.group_id)) continue;
            (group.group_type == "share" ? share_ids : ids).push_back(group.group_id);
        }
        Status fetched = co_await fetch_offsets(&brokers, broker, std::move(ids), &names, &groups);
        if (!fetched.ok()) co_return fetched.error();
        fetched = co_await fetch_start_offsets(&brokers, broker, std::move(share_ids), &groups);
        if (!fetched.ok()) co_return fetched.error();
    }
    co_return groups;
}

}  // namespace pabal::links
