// The calls of Admin that are for share groups only (KIP-932).
#include <algorithm>
#include <map>
#include <utility>

#include "client/admin.h"
#include "client/admin_call.h"
#include "client/find_coordinator.h"
#include "wire/alter_share_group_offsets.h"
#include "wire/delete_share_group_offsets.h"
#include "wire/describe_share_group_offsets.h"
#include "wire/read_share_group_state.h"

namespace pabal::client {
namespace {

// With this epoch, pabal's partition leaders answer ReadShareGroupState from their memory.
constexpr LeaderEpoch live_state{-2};

template <class Request>
Needing<Request> share_request() {
    Needing<Request> request;
    request.feature = BrokerFeature{"the offsets of share groups", "4.1", Request::api_key};
    return request;
}

// Returns the first error among the partitions of `topics`, with the name of its partition.
template <class Topics>
Status partition_status(const Topics& topics, std::string_view operation) {
    for (const auto& topic : topics) {
        for (const auto& partition : topic.partitions) {
            const ErrorCode code = partition.error_code;
            if (code == ErrorCode::none) continue;
            if (auto refusal = not_authorized(code, operation, topic.topic_name)) return *refusal;
            return Error{code, text({topic.topic_name, partition.partition_index}) + ": " +
                                   std::string(error_message(code))};
        }
    }
    return {};
}

// Returns a code that makes `call_coordinator` repeat the request if this error passes by itself.
ErrorCode retried_if_passing(ErrorCode code) {
    return is_retriable(code) ? ErrorCode::coordinator_not_available : code;
}

Error no_such_partition(const NamedPartition& partition) {
    return {ErrorCode::unknown_topic_or_partition, "there is no partition " + text(partition)};
}

Result<std::vector<ShareOffset>> share_offsets_in(
    const wire::DescribeShareGroupOffsetsResponse& response, const std::string& id) {
    if (response.groups.size() != 1) return missing_in_response(id);
    const auto& group = response.groups.front();
    if (group.error_code != ErrorCode::none) return group_error(group.error_code, id, "DESCRIBE");
    PABAL_TRY(partition_status(group.topics, "DESCRIBE"));
    std::vector<ShareOffset> offsets;
    for (const auto& topic : group.topics) {
        for (const auto& one : topic.partitions) {
            offsets.push_back({{topic.topic_name, one.partition_index},
                               one.start_offset,
                               one.leader_epoch,
                               one.lag});
        }
    }
    std::ranges::sort(offsets, {}, &ShareOffset::partition);
    return offsets;
}

// A partition whose deliveries are wanted.
struct StateQuery {
    std::size_t place = 0;  // In the results.
    TopicId topic;
    PartitionIndex partition;
    LeaderEpoch leader_epoch = no_leader_epoch;
};

using StateQueries = std::map<BrokerId, std::vector<StateQuery>>;

std::string coordinator_key(const std::string& group, const StateQuery& query) {
    return group + ":" + query.topic.value().text() + ":" + std::to_string(query.partition.value());
}

wire::ReadShareGroupStateRequest state_request(const std::string& group,
                                               const std::vector<StateQuery>& queries) {
    wire::ReadShareGroupStateRequest request;
    request.group_id = group;
    for (const StateQuery& query : queries) {
        auto topic = std::ranges::find_if(
            request.topics, [&](const auto& one) { return one.topic_id == query.topic; });
        if (topic == request.topics.end()) topic = request.topics.insert(topic, {query.topic, {}});
        topic->partitions.push_back({query.partition, query.leader_epoch});
    }
    return request;
}

Result<Deliveries> deliveries_in(const Result<wire::ReadShareGroupStateResponse>& response,
                                 const StateQuery& query) {
    if (!response.ok()) return response.error();
    for (const auto& topic : response->results) {
        if (topic.topic_id != query.topic) continue;
        for (const auto& one : topic.partitions) {
            if (one.partition != query.partition) continue;
            if (one.error_code != ErrorCode::none) {
                return Error{one.error_code, refusal_text(one.error_code, "CLUSTER_ACTION", "")};
            }
            Deliveries deliveries{query.leader_epoch == live_state, {}};
            for (const auto& batch : one.state_batches) {
                if (batch.last_offset < one.start_offset) continue;
                deliveries.runs.push_back({std::max(batch.first_offset, one.start_offset),
                                           batch.last_offset, batch.delivery_state,
                                           batch.delivery_count});
            }
            return deliveries;
        }
    }
    return missing_in_response("the partition");
}

}  // namespace

io::Task<Result<std::vector<ShareOffset>>> Admin::share_offsets(std::string group,
                                                                Duration timeout) {
    using Response = wire::DescribeShareGroupOffsetsResponse;
    const Instant deadline = clock_->now() + timeout;
    auto request = share_request<wire::DescribeShareGroupOffsetsRequest>();
    request.groups.emplace_back().group_id = group;
    // The coordinator asks the share coordinators and the leaders, which may be moving too.
    const auto code_of = [](const Response& response) {
        const auto offsets = share_offsets_in(response, "");
        return offsets.ok() ? ErrorCode::none : retried_if_passing(offsets.error().code);
    };
    std::string group_copy = group;
    auto response = co_await call_coordinator<Response>(std::move(group_copy), std::move(request),
                                                        code_of, deadline);
    if (!response.ok()) co_return response.error();
    co_return share_offsets_in(*response, group);
}

io::Task<Status> Admin::alter_share_offsets(std::string group, std::vector<CommittedOffset> offsets,
                                            Duration timeout) {
    using Response = wire::AlterShareGroupOffsetsResponse;
    const Instant deadline = clock_->now() + timeout;
    if (offsets.empty()) co_return Status();
    auto request = share_request<wire::AlterShareGroupOffsetsRequest>();
    request.group_id = group;
    std::ranges::sort(offsets, {}, &CommittedOffset::topic);
    // With an unknown partition, the coordinator would still change the others.
    std::size_t partition_count = 0;
    for (const CommittedOffset& offset : offsets) {
        if (request.topics.empty() || request.topics.back().topic_name != offset.topic) {
            request.topics.emplace_back().topic_name = offset.topic;
            std::string name = offset.topic;
            const Duration left = deadline - clock_->now();
            auto topic = co_await describe_topic(std::move(name), left);
            if (!topic.ok()) co_return topic.error();
            partition_count = topic->partitions.size();
        }
        if (std::cmp_greater_equal(offset.partition.value(), partition_count)) {
            co_return no_such_partition({offset.topic, offset.partition});
        }
        request.topics.back().partitions.push_back({offset.partition, offset.offset});
    }
    // The coordinators may not know a new topic yet.
    const auto code_of = [](const Response& response) {
        const Status status = partition_status(response.responses, "READ");
        return retried_if_passing(status.ok() ? response.error_code : status.error().code);
    };
    std::string group_copy = group;
    auto response = co_await call_coordinator<Response>(std::move(group_copy), std::move(request),
                                                        code_of, deadline);
    if (!response.ok()) co_return response.error();
    const ErrorCode code = response->error_code;
    // The request creates a group that does not exist.
    if (code == ErrorCode::group_id_not_found) {
        co_return Error{code, "group " + group + " is not a share group"};
    }
    if (code != ErrorCode::none) co_return group_error(code, group, "READ");
    co_return partition_status(response->responses, "READ");
}

io::Task<Status> Admin::delete_share_offsets(std::string group, std::string topic,
                                             Duration timeout) {
    using Response = wire::DeleteShareGroupOffsetsResponse;
    const Instant deadline = clock_->now() + timeout;
    auto request = share_request<wire::DeleteShareGroupOffsetsRequest>();
    request.group_id = group;
    request.topics.emplace_back().topic_name = topic;
    const auto code_of = [](const Response& response) {
        return response.error_code == ErrorCode::none ? first_error(response.responses)
                                                      : response.error_code;
    };
    std::string group_copy = group;
    auto response = co_await call_coordinator<Response>(std::move(group_copy), std::move(request),
                                                        code_of, deadline);
    if (!response.ok()) co_return response.error();
    if (response->error_code != ErrorCode::none) {
        co_return status_of(response->error_code, response->error_message, "DELETE", group);
    }
    if (response->responses.size() != 1) co_return missing_in_response(topic);
    const auto& result = response->responses.front();
    co_return status_of(result.error_code, result.error_message, "READ", topic);
}

io::Task<Result<std::vector<Result<Deliveries>>>> Admin::share_deliveries(
    std::string group, std::vector<ShareOffset> partitions, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    auto topics = co_await list_topics(timeout);
    if (!topics.ok()) co_return topics.error();
    std::vector<Result<Deliveries>> results;
    StateQueries by_leader;
    for (const ShareOffset& offset : partitions) {
        const NamedPartition& wanted = offset.partition;
        const std::size_t place = results.size();
        results.emplace_back(no_such_partition(wanted));
        const auto topic = std::ranges::find(*topics, wanted.topic, &TopicDescription::name);
        if (topic == topics->end()) continue;
        const auto found = std::ranges::find(topic->partitions, wanted.partition,
                                             &PartitionDescription::partition);
        if (found == topic->partitions.end()) continue;
        // Kafka refuses negative epochs. The stored one fences no leader.
        const LeaderEpoch epoch = std::max(offset.leader_epoch, LeaderEpoch(0));
        by_leader[found->leader].push_back({place, topic->id, wanted.partition, epoch});
    }

    StateQueries by_broker;
    std::map<std::string, StateQuery> by_key;
    for (auto& entry : by_leader) {
        const BrokerId leader = entry.first;
        const Instant limit = share_of_time(clock_->now(), deadline, false);
        const bool is_live = co_await is_pabal(leader, limit);
        for (StateQuery& query : entry.second) {
            if (is_live) {
                query.leader_epoch = live_state;
                by_broker[leader].push_back(query);
            } else {
                by_key.emplace(coordinator_key(group, query), query);
            }
        }
    }

    if (!by_key.empty()) {
        wire::FindCoordinatorRequest request;
        request.key_type = static_cast<std::int8_t>(CoordinatorKind::share);
        for (const auto& entry : by_key) request.coordinator_keys.push_back(entry.first);
        auto response = co_await call<wire::FindCoordinatorResponse>(std::move(request), deadline);
        if (!response.ok()) co_return response.error();
        for (auto& found : response->coordinators) {
            const auto query = by_key.find(found.key);
            if (query == by_key.end()) continue;
            if (found.error_code == ErrorCode::none) {
                learn(found.node_id, std::move(found.host), found.port);
                by_broker[found.node_id].push_back(query->second);
            } else {
                results[query->second.place] =
                    Error{found.error_code, refusal_text(found.error_code, "CLUSTER_ACTION", "")};
            }
        }
    }

    for (const auto& entry : by_broker) {
        const BrokerId broker = entry.first;
        const bool is_last = broker == by_broker.rbegin()->first;
        const Instant limit = share_of_time(clock_->now(), deadline, is_last);
        auto request = state_request(group, entry.second);
        auto response =
            co_await call_at<wire::ReadShareGroupStateResponse>(broker, std::move(request), limit);
        for (const StateQuery& query : entry.second) {
            results[query.place] = deliveries_in(response, query);
        }
    }
    co_return results;
}

io::Task<bool> Admin::is_pabal(BrokerId broker, Instant deadline) {
    if (broker == no_broker) co_return false;
    std::string name = std::to_string(broker.value());
    std::vector<std::string> keys(1, "pabal.link.status");
    const Duration left = deadline - clock_->now();
    auto status = co_await describe_some_configs(ConfigResource::broker, std::move(name),
                                                 std::move(keys), left);
    co_return status.ok() && !status->empty();
}

}  // namespace pabal::client
