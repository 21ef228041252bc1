#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "client/admin.h"
#include "client/admin_call.h"
#include "client/consumer_protocol.h"
#include "client/find_coordinator.h"
#include "client/offset_fetch.h"
#include "wire/consumer_group_describe.h"
#include "wire/consumer_protocol.h"
#include "wire/delete_groups.h"
#include "wire/describe_groups.h"
#include "wire/list_groups.h"
#include "wire/offset_commit.h"
#include "wire/offset_delete.h"
#include "wire/share_group_describe.h"
#include "wire/streams_group_describe.h"

namespace pabal::client {
namespace {

template <class Assignment>
std::vector<NamedPartition> partitions_in(const Assignment& assignment) {
    std::vector<NamedPartition> partitions;
    for (const auto& topic : assignment.topic_partitions) {
        for (const PartitionIndex partition : topic.partitions) {
            partitions.push_back({topic.topic_name, partition});
        }
    }
    std::sort(partitions.begin(), partitions.end());
    return partitions;
}

// Returns the partitions that the active tasks of a member of a streams group read.
std::vector<NamedPartition> partitions_in(
    const wire::StreamsGroupDescribeResponse::Assignment& assignment,
    const std::optional<wire::StreamsGroupDescribeResponse::Topology>& topology) {
    std::vector<NamedPartition> partitions;
    if (!topology || !topology->subtopologies) return partitions;
    for (const auto& subtopology : *topology->subtopologies) {
        for (const auto& tasks : assignment.active_tasks) {
            if (tasks.subtopology_id != subtopology.subtopology_id) continue;
            for (const PartitionIndex partition : tasks.partitions) {
                for (const auto& topic : subtopology.source_topics)
                    partitions.push_back({topic, partition});
                for (const auto& topic : subtopology.repartition_source_topics)
                    partitions.push_back({topic.name, partition});
            }
        }
    }
    std::sort(partitions.begin(), partitions.end());
    return partitions;
}

// Reads what the descriptions of consumer, streams and share groups have in common. `complete` adds
// the rest of each member.
template <class Response, class Complete>
Result<GroupDescription> group_in(Result<Response> response, const std::string& id,
                                  std::string_view type, BrokerId coordinator, Complete complete) {
    if (!response.ok()) return response.error();
    if (response->groups.size() != 1) return missing_in_response(id);
    auto& described = response->groups.front();
    if (described.error_code == ErrorCode::topic_authorization_failed) {
        return Error{described.error_code,
                     "not authorized for DESCRIBE on a topic that group " + id + " reads"};
    }
    PABAL_TRY(status_of(described.error_code, described.error_message, "DESCRIBE", id));
    GroupDescription group;
    group.id = id;
    group.type = group.protocol_type = type;
    group.coordinator = coordinator;
    group.state = std::move(described.group_state);
    group.assignor = std::optional(described.assignor_name).value_or("");
    group.epoch = described.group_epoch;
    group.target_epoch = described.assignment_epoch;
    for (auto& member : described.members) {
        auto& one = group.members.emplace_back();
        one.id = std::move(member.member_id);
        one.client_id = std::move(member.client_id);
        one.host = std::move(member.client_host);
        one.epoch = member.member_epoch;
        complete(described, member, &one);
    }
    return group;
}

Result<GroupDescription> consumer_group_in(Result<wire::ConsumerGroupDescribeResponse> response,
                                           const std::string& id, BrokerId coordinator) {
    const auto complete = [](const auto&, const auto& member, auto* out) {
        out->instance_id = member.instance_id;
        out->assignment = partitions_in(member.assignment);
        out->target_assignment = partitions_in(member.target_assignment);
        out->uses_classic_protocol = member.member_type == 0;
    };
    return group_in(std::move(response), id, "consumer", coordinator, complete);
}

Result<GroupDescription> streams_group_in(Result<wire::StreamsGroupDescribeResponse> response,
                                          const std::string& id, BrokerId coordinator) {
    const auto complete = [](const auto& group, const auto& member, auto* out) {
        out->instance_id = member.instance_id;
        out->assignment = partitions_in(member.assignment, group.topology);
        out->target_assignment = partitions_in(member.target_assignment, group.topology);
    };
    return group_in(std::move(response), id, "streams", coordinator, complete);
}

Result<GroupDescription> share_group_in(Result<wire::ShareGroupDescribeResponse> response,
                                        const std::string& id, BrokerId coordinator) {
    const auto complete = [](const auto&, const auto& member, auto* out) {
        out->assignment = out->target_assignment = partitions_in(member.assignment);
    };
    return group_in(std::move(response), id, "share", coordinator, complete);
}

// Returns true if the group is not of the type that was asked for, or the broker lacks that type.
bool is_of_other_type(const Result<GroupDescription>& group) {
    return !group.ok() && (group.error().code == ErrorCode::group_id_not_found ||
                           group.error().code == ErrorCode::unsupported_version);
}

// Returns the brokers whose partitions of this topic have no leader.
std::set<BrokerId> replicas_without_leader(const TopicDescription& topic) {
    std::set<BrokerId> brokers;
    for (const auto& partition : topic.partitions) {
        if (partition.leader != no_broker) continue;
        brokers.insert(partition.replicas.begin(), partition.replicas.end());
    }
    return brokers;
}

}  // namespace

Error group_error(ErrorCode code, const std::string& group, std::string_view operation) {
    if (auto refusal = not_authorized(code, operation, group)) return *refusal;
    if (code == ErrorCode::group_id_not_found) return {code, "there is no group " + group};
    if (code == ErrorCode::non_empty_group) return {code, "group " + group + " still has members"};
    return {code, "group " + group + ": " + std::string(error_message(code))};
}

io::Task<Result<Gathered<GroupListing>>> Admin::list_groups(Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    auto cluster = co_await find_brokers(deadline);
    if (!cluster.ok()) co_return cluster.error();
    std::string offsets_topic = "__consumer_offsets";
    const Duration left = deadline - clock_->now();
    auto offsets = co_await describe_topic(std::move(offsets_topic), left);
    std::vector<BrokerId> brokers = known_brokers();
    wire::ListGroupsRequest request;
    auto responses = co_await call_each<wire::ListGroupsResponse>(std::move(brokers),
                                                                  std::move(request), deadline);
    if (responses.items.empty() && !responses.missing.empty()) co_return responses.missing.front();
    Gathered<GroupListing> groups;
    groups.missing = std::move(responses.missing);
    // Metadata leaves out fenced brokers. Their groups are missing unless a replica took over.
    if (offsets.ok()) {
        for (const BrokerId broker : replicas_without_leader(*offsets)) {
            groups.missing.push_back({ErrorCode::coordinator_not_available,
                                      "broker " + std::to_string(broker.value()) +
                                          ": its partitions of __consumer_offsets have no leader"});
        }
    }
    std::set<std::string> listed;  // A group that moves meanwhile is in two responses.
    for (auto& [broker, response] : responses.items) {
        for (auto& group : response.groups) {
            if (!listed.insert(group.group_id).second) continue;
            groups.items.push_back({std::move(group.group_id), std::move(group.group_type),
                                    std::move(group.protocol_type), std::move(group.group_state)});
        }
    }
    std::ranges::sort(groups.items, {}, &GroupListing::id);
    co_return groups;
}

io::Task<Result<BrokerId>> Admin::find_coordinator(std::string group, Instant deadline) {
    Retries retries(clock_, deadline);
    for (;;) {
        FindCoordinator request(CoordinatorKind::group, group);
        auto response = co_await call<wire::FindCoordinatorResponse>(std::move(request), deadline);
        if (!response.ok()) co_return response.error();
        auto found = coordinator_in(std::move(*response));
        if (found.error_code == ErrorCode::none) {
            learn(found.node_id, std::move(found.host), found.port);
            co_return found.node_id;
        }
        if (!coordinator_is_moving(found.error_code) || !retries.remain()) {
            co_return status_of(found.error_code, found.error_message, "DESCRIBE", group).error();
        }
        co_await retries.pause();
    }
}

io::Task<Result<GroupDescription>> Admin::describe_group(std::string id, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    Retries retries(clock_, deadline);
    for (;;) {
        std::string group = id;
        auto coordinator = co_await find_coordinator(std::move(group), deadline);
        if (!coordinator.ok()) co_return coordinator.error();
        const BrokerId broker = *coordinator;
        group = id;
        auto classic = co_await describe_classic_group(std::move(group), broker, deadline);
        if (classic.ok()) co_return classic;
        ErrorCode code = classic.error().code;
        if (code == ErrorCode::group_id_not_found) {
            group = id;
            auto consumer = co_await describe_consumer_group(std::move(group), broker, deadline);
            if (is_of_other_type(consumer)) {
                wire::StreamsGroupDescribeRequest request;
                request.group_ids.push_back(id);
                auto response = co_await call_at<wire::StreamsGroupDescribeResponse>(
                    broker, std::move(request), deadline);
                consumer = streams_group_in(std::move(response), id, broker);
            }
            if (is_of_other_type(consumer)) {
                wire::ShareGroupDescribeRequest request;
                request.group_ids.push_back(id);
                auto response = co_await call_at<wire::ShareGroupDescribeResponse>(
                    broker, std::move(request), deadline);
                consumer = share_group_in(std::move(response), id, broker);
            }
            if (consumer.ok()) co_return consumer;
            code = consumer.error().code;
            if (code == ErrorCode::unsupported_version) code = ErrorCode::group_id_not_found;
            classic = std::move(consumer);
        }
        if (code == ErrorCode::group_id_not_found) {
            co_return Error{code, "there is no group " + id};
        }
        if (!needs_new_coordinator(code) || !retries.remain()) co_return classic;
        co_await retries.pause();
    }
}

io::Task<Result<GroupDescription>> Admin::describe_classic_group(std::string id,
                                                                 BrokerId coordinator,
                                                                 Instant deadline) {
    wire::DescribeGroupsRequest request;
    request.groups.push_back(id);
    auto response =
        co_await call_at<wire::DescribeGroupsResponse>(coordinator, std::move(request), deadline);
    if (!response.ok()) co_return response.error();
    if (response->groups.size() != 1) co_return missing_in_response(id);
    auto& described = response->groups.front();
    const Status status = status_of(described.error_code, described.error_message, "DESCRIBE", id);
    if (!status.ok()) co_return status.error();
    // Before version 6, an unknown group is reported as a dead one.
    if (described.group_state == "Dead" && described.members.empty()) {
        co_return Error{ErrorCode::group_id_not_found, ""};
    }
    GroupDescription out;
    out.id = std::move(described.group_id);
    out.type = "classic";
    out.state = std::move(described.group_state);
    out.protocol_type = std::move(described.protocol_type);
    out.assignor = std::move(described.protocol_data);
    out.coordinator = coordinator;
    for (auto& member : described.members) {
        auto& one = out.members.emplace_back();
        one.id = std::move(member.member_id);
        one.instance_id = std::move(member.group_instance_id);
        one.client_id = std::move(member.client_id);
        one.host = std::move(member.client_host);
        if (out.protocol_type == wire::consumer_protocol_type) {
            one.assignment = decode_assignment(member.member_assignment);
        }
    }
    co_return out;
}

io::Task<Result<GroupDescription>> Admin::describe_consumer_group(std::string id,
                                                                  BrokerId coordinator,
                                                                  Instant deadline) {
    wire::ConsumerGroupDescribeRequest request;
    request.group_ids.push_back(id);
    auto response = co_await call_at<wire::ConsumerGroupDescribeResponse>(
        coordinator, std::move(request), deadline);
    co_return consumer_group_in(std::move(response), id, coordinator);
}

io::Task<Result<std::vector<CommittedOffset>>> Admin::committed_offsets(std::string group,
                                                                        Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    // From version 10 on, responses contain topic ids instead of names (KIP-848).
    auto listed = co_await list_topics(timeout);
    if (!listed.ok()) co_return listed.error();
    std::map<TopicId, std::string> names;
    for (auto& topic : *listed) names.emplace(topic.id, std::move(topic.name));
    OffsetFetch request;
    request.group = group;
    const auto code_of = [](const wire::OffsetFetchResponse& response) {
        return response.groups.empty() ? response.error_code : response.groups.front().error_code;
    };
    std::string group_copy = group;
    auto response = co_await call_coordinator<wire::OffsetFetchResponse>(
        std::move(group_copy), std::move(request), code_of, deadline);
    if (!response.ok()) co_return response.error();
    const ErrorCode code = code_of(*response);
    if (code != ErrorCode::none) co_return group_error(code, group, "DESCRIBE");
    std::vector<CommittedOffset> offsets;
    const auto take = [&](const std::string& topic, const auto& partitions) {
        for (const auto& partition : partitions) {
            if (partition.error_code != ErrorCode::none) continue;
            offsets.push_back({topic, partition.partition_index, partition.committed_offset,
                               partition.committed_leader_epoch});
        }
    };
    for (const auto& topic : response->topics) take(topic.name, topic.partitions);
    if (!response->groups.empty()) {
        for (const auto& topic : response->groups.front().topics) {
            const auto name = names.find(topic.topic_id);
            if (!topic.name.empty()) {
                take(topic.name, topic.partitions);
            } else if (name != names.end()) {
                take(name->second, topic.partitions);
            }
        }
    }
    std::sort(offsets.begin(), offsets.end(), [](const auto& a, const auto& b) {
        return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
    });
    co_return offsets;
}

io::Task<Status> Admin::commit_offsets(std::string group, std::vector<CommittedOffset> offsets,
                                       Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    auto listed = co_await list_topics(timeout);
    if (!listed.ok()) co_return listed.error();
    std::map<std::string, TopicId> ids;
    for (auto& topic : *listed) ids.emplace(std::move(topic.name), topic.id);
    wire::OffsetCommitRequest request;
    request.group_id = group;
    std::map<std::string, std::size_t> places;
    for (const CommittedOffset& offset : offsets) {
        if (!ids.contains(offset.topic)) {
            // The list leaves out topics that do not exist and those that this user may not see.
            std::string name = offset.topic;
            const Duration left = deadline - clock_->now();
            auto described = co_await describe_topic(std::move(name), left);
            if (!described.ok()) co_return described.error();
            ids[offset.topic] = described->id;
        }
        const auto [place, fresh] = places.try_emplace(offset.topic, request.topics.size());
        if (fresh) {
            auto& topic = request.topics.emplace_back();
            topic.name = offset.topic;
            topic.topic_id = ids[offset.topic];
        }
        auto& partition = request.topics[place->second].partitions.emplace_back();
        partition.partition_index = offset.partition;
        partition.committed_offset = offset.offset;
        partition.committed_metadata = "";
    }
    if (request.topics.empty()) co_return Status();
    const auto code_of = [](const wire::OffsetCommitResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                if (partition.error_code != ErrorCode::none) return partition.error_code;
            }
        }
        return ErrorCode::none;
    };
    std::string group_copy = group;
    auto response = co_await call_coordinator<wire::OffsetCommitResponse>(
        std::move(group_copy), std::move(request), code_of, deadline);
    if (!response.ok()) co_return response.error();
    const ErrorCode code = code_of(*response);
    // Only members can commit offsets for a group that has members.
    if (code == ErrorCode::unknown_member_id)
        co_return group_error(ErrorCode::non_empty_group, group, "READ");
    if (code == ErrorCode::topic_authorization_failed) {
        for (const auto& topic : response->topics) {
            if (first_error(topic.partitions) != code) continue;
            std::string name = topic.name;  // Empty from version 10 on.
            for (const auto& known : ids) {
                if (name.empty() && known.second == topic.topic_id) name = known.first;
            }
            co_return status_of(code, std::nullopt, "READ", name);
        }
    }
    if (code != ErrorCode::none) co_return group_error(code, group, "READ");
    co_return Status();
}

io::Task<Status> Admin::delete_offsets(std::string group, std::string topic,
                                       std::vector<PartitionIndex> partitions, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    wire::OffsetDeleteRequest request;
    request.group_id = group;
    auto& entry = request.topics.emplace_back();
    entry.name = topic;
    for (const PartitionIndex partition : partitions) entry.partitions.push_back({partition});
    const auto code_of = [](const wire::OffsetDeleteResponse& response) {
        if (response.error_code != ErrorCode::none || response.topics.empty())
            return response.error_code;
        return first_error(response.topics.front().partitions);
    };
    std::string group_copy = group;
    auto response = co_await call_coordinator<wire::OffsetDeleteResponse>(
        std::move(group_copy), std::move(request), code_of, deadline);
    if (!response.ok()) co_return response.error();
    const ErrorCode code = code_of(*response);
    if (code == ErrorCode::none) co_return Status();
    if (code == ErrorCode::topic_authorization_failed)
        co_return status_of(code, std::nullopt, "READ", topic);
    if (code == ErrorCode::group_subscribed_to_topic)
        co_return Error{code, "group " + group + " is still subscribed to " + topic};
    co_return group_error(code, group, "DELETE");
}

io::Task<Status> Admin::delete_group(std::string id, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    wire::DeleteGroupsRequest request;
    request.groups_names.push_back(id);
    const auto code_of = [](const wire::DeleteGroupsResponse& response) {
        return response.results.size() == 1 ? response.results.front().error_code
                                            : ErrorCode::invalid_request;
    };
    std::string group_copy = id;
    auto response = co_await call_coordinator<wire::DeleteGroupsResponse>(
        std::move(group_copy), std::move(request), code_of, deadline);
    if (!response.ok()) co_return response.error();
    const ErrorCode code = code_of(*response);
    if (code != ErrorCode::none) co_return group_error(code, id, "DELETE");
    co_return Status();
}

}  // namespace pabal::client
