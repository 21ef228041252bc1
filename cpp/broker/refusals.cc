#include "broker/refusals.h"

#include <set>

#include "wire/alter_client_quotas.h"
#include "wire/alter_configs.h"
#include "wire/alter_partition_reassignments.h"
#include "wire/alter_user_scram_credentials.h"
#include "wire/create_acls.h"
#include "wire/create_partitions.h"
#include "wire/create_topics.h"
#include "wire/delete_acls.h"
#include "wire/delete_topics.h"
#include "wire/describe_user_scram_credentials.h"
#include "wire/elect_leaders.h"
#include "wire/incremental_alter_configs.h"
#include "wire/join_group.h"
#include "wire/offset_commit.h"
#include "wire/txn_offset_commit.h"
#include "wire/write_txn_markers.h"

namespace pabal::broker {
namespace {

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

}  // namespace

wire::AlterConfigsResponse refusal_for(const wire::AlterConfigsRequest& request, int,
                                       const Error& error) {
    return refuse_resources<wire::AlterConfigsResponse>(request, error);
}

wire::IncrementalAlterConfigsResponse refusal_for(
    const wire::IncrementalAlterConfigsRequest& request, int, const Error& error) {
    return refuse_resources<wire::IncrementalAlterConfigsResponse>(request, error);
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

}  // namespace pabal::broker
