#include "broker/refusals.h"

#include <set>

#include "runtime/shares/state_messages.h"
#include "wire/add_partitions_to_txn.h"
#include "wire/alter_client_quotas.h"
#include "wire/alter_configs.h"
#include "wire/alter_partition_reassignments.h"
#include "wire/alter_replica_log_dirs.h"
#include "wire/alter_user_scram_credentials.h"
#include "wire/consumer_group_describe.h"
#include "wire/create_acls.h"
#include "wire/create_partitions.h"
#include "wire/create_topics.h"
#include "wire/delete_acls.h"
#include "wire/delete_groups.h"
#include "wire/delete_records.h"
#include "wire/delete_topics.h"
#include "wire/describe_configs.h"
#include "wire/describe_groups.h"
#include "wire/describe_producers.h"
#include "wire/describe_share_group_offsets.h"
#include "wire/describe_topic_partitions.h"
#include "wire/describe_transactions.h"
#include "wire/describe_user_scram_credentials.h"
#include "wire/elect_leaders.h"
#include "wire/fetch.h"
#include "wire/find_coordinator.h"
#include "wire/incremental_alter_configs.h"
#include "wire/init_producer_id.h"
#include "wire/join_group.h"
#include "wire/list_offsets.h"
#include "wire/metadata.h"
#include "wire/offset_commit.h"
#include "wire/offset_fetch.h"
#include "wire/offset_for_leader_epoch.h"
#include "wire/produce.h"
#include "wire/share_group_describe.h"
#include "wire/streams_group_describe.h"
#include "wire/txn_offset_commit.h"
#include "wire/write_txn_markers.h"

namespace pabal::broker {
namespace {

auto& add_refused(auto* results, const Error& error) {
    set_error(&results->emplace_back(), error);
    return results->back();
}

template <class Response, class Request>
Response refuse_resources(const Request& request, const Error& error) {
    Response response;
    for (const auto& resource : request.resources) {
        auto& result = response.responses.emplace_back();
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name;
        set_error(&result, error);
    }
    return response;
}

template <class Response, class Request>
Response refuse_commit(const Request& request, const Error& error) {
    Response response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        result.topic_id = topic.topic_id;
        for (const auto& partition : topic.partitions)
            result.partitions.push_back({partition.partition_index, error.code});
    }
    return response;
}

template <class Response>
Response refuse_state_calls(std::vector<share::StateCall> calls, const Error& error) {
    for (share::StateCall& call : calls) call.outcome = error;
    return runtime::response_to<Response>(calls);
}

}  // namespace

wire::AlterConfigsResponse refusal_for(const wire::AlterConfigsRequest& request, int,
                                       const Error& error) {
    return refuse_resources<wire::AlterConfigsResponse>(request, error);
}

wire::IncrementalAlterConfigsResponse refusal_for(
    const wire::IncrementalAlterConfigsRequest& request, int, const Error& error) {
    return refuse_resources<wire::IncrementalAlterConfigsResponse>(request, error);
}

wire::AlterReplicaLogDirsResponse refusal_for(const wire::AlterReplicaLogDirsRequest& request, int,
                                              const Error& error) {
    wire::AlterReplicaLogDirsResponse response;
    for (const auto& directory : request.dirs) {
        for (const auto& topic : directory.topics) {
            auto& result = response.results.emplace_back();
            result.topic_name = topic.name;
            for (const PartitionIndex index : topic.partitions)
                result.partitions.push_back({index, error.code});
        }
    }
    return response;
}

wire::CreatePartitionsResponse refusal_for(const wire::CreatePartitionsRequest& request, int,
                                           const Error& error) {
    wire::CreatePartitionsResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.results.emplace_back();
        result.name = topic.name;
        set_error(&result, error);
    }
    return response;
}

wire::CreateTopicsResponse refusal_for(const wire::CreateTopicsRequest& request, int,
                                       const Error& error) {
    wire::CreateTopicsResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        set_error(&result, error);
    }
    return response;
}

wire::DeleteTopicsResponse refusal_for(const wire::DeleteTopicsRequest& request, int,
                                       const Error& error) {
    wire::DeleteTopicsResponse response;
    auto add = [&](std::optional<std::string> name, TopicId id) {
        auto& result = response.responses.emplace_back();
        result.name = std::move(name);
        result.topic_id = id;
        set_error(&result, error);
    };
    for (const std::string& name : request.topic_names) add(name, {});
    for (const auto& topic : request.topics) add(topic.name, topic.topic_id);
    return response;
}

wire::ElectLeadersResponse refusal_for(const wire::ElectLeadersRequest& request, int version,
                                       const Error& error) {
    wire::ElectLeadersResponse response;
    if (version >= 1) set_error(&response, error);
    if (!request.topic_partitions) return response;
    for (const auto& topic : *request.topic_partitions) {
        auto& result = response.replica_election_results.emplace_back();
        result.topic = topic.topic;
        for (const PartitionIndex index : topic.partitions)
            result.partition_result.push_back({index, error.code, error.message});
    }
    return response;
}

wire::AlterPartitionReassignmentsResponse refusal_for(
    const wire::AlterPartitionReassignmentsRequest& request, int, const Error& error) {
    wire::AlterPartitionReassignmentsResponse response;
    set_error(&response, error);
    for (const auto& topic : request.topics) {
        auto& result = response.responses.emplace_back();
        result.name = topic.name;
        for (const auto& partition : topic.partitions)
            result.partitions.push_back({partition.partition_index, error.code, error.message});
    }
    return response;
}

wire::InitProducerIdResponse refusal_for(const wire::InitProducerIdRequest&, int,
                                         const Error& error) {
    wire::InitProducerIdResponse response;
    set_error(&response, error);
    response.producer_epoch = no_producer_epoch;
    return response;
}

wire::JoinGroupResponse refusal_for(const wire::JoinGroupRequest&, int version,
                                    const Error& error) {
    wire::JoinGroupResponse response;
    set_error(&response, error);
    if (version < 7) response.protocol_name = "";
    return response;
}

wire::OffsetCommitResponse refusal_for(const wire::OffsetCommitRequest& request, int,
                                       const Error& error) {
    return refuse_commit<wire::OffsetCommitResponse>(request, error);
}

wire::TxnOffsetCommitResponse refusal_for(const wire::TxnOffsetCommitRequest& request, int,
                                          const Error& error) {
    return refuse_commit<wire::TxnOffsetCommitResponse>(request, error);
}

wire::WriteTxnMarkersResponse refusal_for(const wire::WriteTxnMarkersRequest& request, int,
                                          const Error& error) {
    wire::WriteTxnMarkersResponse response;
    for (const auto& marker : request.markers) {
        auto& marker_result = response.markers.emplace_back();
        marker_result.producer_id = marker.producer_id;
        for (const auto& topic : marker.topics) {
            auto& result = marker_result.topics.emplace_back();
            result.name = topic.name;
            for (const PartitionIndex index : topic.partition_indexes)
                result.partitions.push_back({index, error.code});
        }
    }
    return response;
}

wire::CreateAclsResponse refusal_for(const wire::CreateAclsRequest& request, int,
                                     const Error& error) {
    wire::CreateAclsResponse response;
    response.results.resize(request.creations.size());
    for (auto& result : response.results) set_error(&result, error);
    return response;
}

wire::DeleteAclsResponse refusal_for(const wire::DeleteAclsRequest& request, int,
                                     const Error& error) {
    wire::DeleteAclsResponse response;
    response.filter_results.resize(request.filters.size());
    for (auto& result : response.filter_results) set_error(&result, error);
    return response;
}

wire::AlterClientQuotasResponse refusal_for(const wire::AlterClientQuotasRequest& request, int,
                                            const Error& error) {
    wire::AlterClientQuotasResponse response;
    for (const auto& entry : request.entries) {
        auto& result = response.entries.emplace_back();
        set_error(&result, error);
        for (const auto& part : entry.entity)
            result.entity.push_back({part.entity_type, part.entity_name});
    }
    return response;
}

wire::DescribeUserScramCredentialsResponse refusal_for(
    const wire::DescribeUserScramCredentialsRequest& request, int, const Error& error) {
    wire::DescribeUserScramCredentialsResponse response;
    set_error(&response, error);
    if (!request.users) return response;
    for (const auto& user : *request.users)
        response.results.push_back({user.name, error.code, error.message, {}});
    return response;
}

wire::AlterUserScramCredentialsResponse refusal_for(
    const wire::AlterUserScramCredentialsRequest& request, int, const Error& error) {
    wire::AlterUserScramCredentialsResponse response;
    std::set<std::string> users;
    for (const auto& deletion : request.deletions) users.insert(deletion.name);
    for (const auto& upsertion : request.upsertions) users.insert(upsertion.name);
    for (const std::string& user : users)
        response.results.push_back({user, error.code, error.message});
    return response;
}

wire::ProduceResponse refusal_for(const wire::ProduceRequest& request, int, const Error& error) {
    wire::ProduceResponse response;
    for (const auto& topic : request.topic_data) {
        auto& result = response.responses.emplace_back();
        result.name = topic.name;
        result.topic_id = topic.topic_id;
        for (const auto& partition : topic.partition_data) {
            auto& refused = add_refused(&result.partition_responses, error);
            refused.index = partition.index;
            refused.base_offset = Offset(-1);
        }
    }
    return response;
}

wire::FetchResponse refusal_for(const wire::FetchRequest& request, int version,
                                const Error& error) {
    wire::FetchResponse response;
    set_error(&response, error);
    const bool is_of_session = error.code == ErrorCode::fetch_session_id_not_found ||
                               error.code == ErrorCode::invalid_fetch_session_epoch;
    if (version >= 13 || (is_of_session && version >= 7)) return response;
    for (const auto& topic : request.topics) {
        auto& result = response.responses.emplace_back();
        result.topic = topic.topic;
        for (const auto& partition : topic.partitions) {
            auto& refused = add_refused(&result.partitions, error);
            refused.partition_index = partition.partition;
            refused.high_watermark = Offset(-1);
        }
    }
    return response;
}

wire::ListOffsetsResponse refusal_for(const wire::ListOffsetsRequest& request, int,
                                      const Error& error) {
    wire::ListOffsetsResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const auto& partition : topic.partitions)
            add_refused(&result.partitions, error).partition_index = partition.partition_index;
    }
    return response;
}

wire::MetadataResponse refusal_for(const wire::MetadataRequest& request, int, const Error& error) {
    wire::MetadataResponse response;
    set_error(&response, error);
    if (!request.topics) return response;
    for (const auto& topic : *request.topics) {
        auto& result = add_refused(&response.topics, error);
        result.name = topic.name.value_or("");
        result.topic_id = topic.topic_id;
    }
    return response;
}

wire::OffsetFetchResponse refusal_for(const wire::OffsetFetchRequest& request, int version,
                                      const Error& error) {
    wire::OffsetFetchResponse response;
    set_error(&response, error);
    for (const auto& group : request.groups)
        add_refused(&response.groups, error).group_id = group.group_id;
    if (version >= 2 || !request.topics) return response;
    for (const auto& topic : *request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const PartitionIndex index : topic.partition_indexes)
            result.partitions.push_back({index, Offset(-1), LeaderEpoch(-1), "", error.code});
    }
    return response;
}

wire::FindCoordinatorResponse refusal_for(const wire::FindCoordinatorRequest& request, int version,
                                          const Error& error) {
    wire::FindCoordinatorResponse response;
    const auto without_coordinator = [&](auto* result) {
        set_error(result, error);
        result->node_id = no_broker;
        result->port = -1;
    };
    if (version < 4) without_coordinator(&response);
    for (const std::string& key : request.coordinator_keys) {
        response.coordinators.emplace_back().key = key;
        without_coordinator(&response.coordinators.back());
    }
    return response;
}

wire::DescribeGroupsResponse refusal_for(const wire::DescribeGroupsRequest& request, int version,
                                         const Error& error) {
    wire::DescribeGroupsResponse response;
    for (const auto& id : request.groups) {
        auto& result = add_refused(&response.groups, error);
        result.group_id = id;
        if (version < 6) result.error_message.reset();
    }
    return response;
}

wire::DeleteRecordsResponse refusal_for(const wire::DeleteRecordsRequest& request, int,
                                        const Error& error) {
    wire::DeleteRecordsResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const auto& partition : topic.partitions)
            result.partitions.push_back({partition.partition_index, Offset(-1), error.code});
    }
    return response;
}

wire::OffsetForLeaderEpochResponse refusal_for(const wire::OffsetForLeaderEpochRequest& request,
                                               int, const Error& error) {
    wire::OffsetForLeaderEpochResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.topic = topic.topic;
        for (const auto& partition : topic.partitions)
            add_refused(&result.partitions, error).partition = partition.partition;
    }
    return response;
}

wire::AddPartitionsToTxnResponse refusal_for(const wire::AddPartitionsToTxnRequest& request, int,
                                             const Error& error) {
    wire::AddPartitionsToTxnResponse response;
    set_error(&response, error);
    for (const auto& topic : request.v3_and_below_topics) {
        auto& result = response.results_by_topic_v3_and_below.emplace_back();
        result.name = topic.name;
        for (const PartitionIndex index : topic.partitions)
            result.results_by_partition.push_back({index, error.code});
    }
    return response;
}

wire::DescribeConfigsResponse refusal_for(const wire::DescribeConfigsRequest& request, int,
                                          const Error& error) {
    wire::DescribeConfigsResponse response;
    for (const auto& resource : request.resources) {
        auto& result = add_refused(&response.results, error);
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name;
    }
    return response;
}

wire::DeleteGroupsResponse refusal_for(const wire::DeleteGroupsRequest& request, int,
                                       const Error& error) {
    wire::DeleteGroupsResponse response;
    for (const auto& id : request.groups_names) add_refused(&response.results, error).group_id = id;
    return response;
}

wire::DescribeProducersResponse refusal_for(const wire::DescribeProducersRequest& request, int,
                                            const Error& error) {
    wire::DescribeProducersResponse response;
    for (const auto& topic : request.topics) {
        auto& result = response.topics.emplace_back();
        result.name = topic.name;
        for (const PartitionIndex index : topic.partition_indexes)
            add_refused(&result.partitions, error).partition_index = index;
    }
    return response;
}

wire::DescribeTransactionsResponse refusal_for(const wire::DescribeTransactionsRequest& request,
                                               int, const Error& error) {
    wire::DescribeTransactionsResponse response;
    for (const auto& id : request.transactional_ids)
        add_refused(&response.transaction_states, error).transactional_id = id;
    return response;
}

wire::ConsumerGroupDescribeResponse refusal_for(const wire::ConsumerGroupDescribeRequest& request,
                                                int, const Error& error) {
    wire::ConsumerGroupDescribeResponse response;
    for (const auto& id : request.group_ids) add_refused(&response.groups, error).group_id = id;
    return response;
}

wire::StreamsGroupDescribeResponse refusal_for(const wire::StreamsGroupDescribeRequest& request,
                                               int, const Error& error) {
    wire::StreamsGroupDescribeResponse response;
    for (const auto& id : request.group_ids) add_refused(&response.groups, error).group_id = id;
    return response;
}

wire::ShareGroupDescribeResponse refusal_for(const wire::ShareGroupDescribeRequest& request, int,
                                             const Error& error) {
    wire::ShareGroupDescribeResponse response;
    for (const auto& id : request.group_ids) add_refused(&response.groups, error).group_id = id;
    return response;
}

wire::DescribeShareGroupOffsetsResponse refusal_for(
    const wire::DescribeShareGroupOffsetsRequest& request, int, const Error& error) {
    wire::DescribeShareGroupOffsetsResponse response;
    for (const auto& group : request.groups)
        add_refused(&response.groups, error).group_id = group.group_id;
    return response;
}

wire::DeleteShareGroupStateResponse refusal_for(const wire::DeleteShareGroupStateRequest& request,
                                                int, const Error& error) {
    return refuse_state_calls<wire::DeleteShareGroupStateResponse>(runtime::calls_in(request),
                                                                   error);
}

wire::InitializeShareGroupStateResponse refusal_for(
    const wire::InitializeShareGroupStateRequest& request, int, const Error& error) {
    return refuse_state_calls<wire::InitializeShareGroupStateResponse>(runtime::calls_in(request),
                                                                       error);
}

wire::ReadShareGroupStateResponse refusal_for(const wire::ReadShareGroupStateRequest& request, int,
                                              const Error& error) {
    return refuse_state_calls<wire::ReadShareGroupStateResponse>(runtime::calls_in(request), error);
}

wire::ReadShareGroupStateSummaryResponse refusal_for(
    const wire::ReadShareGroupStateSummaryRequest& request, int, const Error& error) {
    return refuse_state_calls<wire::ReadShareGroupStateSummaryResponse>(runtime::calls_in(request),
                                                                        error);
}

wire::WriteShareGroupStateResponse refusal_for(const wire::WriteShareGroupStateRequest& request,
                                               int, const Error& error) {
    return refuse_state_calls<wire::WriteShareGroupStateResponse>(runtime::calls_in(request),
                                                                  error);
}

wire::DescribeTopicPartitionsResponse refusal_for(
    const wire::DescribeTopicPartitionsRequest& request, int, const Error& error) {
    wire::DescribeTopicPartitionsResponse response;
    for (const auto& topic : request.topics) add_refused(&response.topics, error).name = topic.name;
    return response;
}

}  // namespace pabal::broker
