// StreamsGroupDescribe (KIP-1071): returns streams groups with their topology, and their members
// with current and target tasks.
//
// 1     the processors of the topology (KIP-1331) · the assignor (KIP-1357)
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/routing.h"
#include "broker/streams_groups.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/streams_group_describe.h"

namespace pabal::broker {
namespace {

using DescribedStreams = wire::StreamsGroupDescribeResponse::DescribedGroup;

Status check_streams_group(const Context& context, const Access& access, const std::string& group) {
    PABAL_TRY(check_streams_feature(context));
    PABAL_TRY(access.check(AclResource::group, group));
    if (group.empty()) return Error{ErrorCode::invalid_group_id, "The group id is empty."};
    return Status();
}

// The error does not name the topic, which the client may not see.
Status check_topology_topics(const Access& access, const DescribedStreams& group) {
    if (!group.topology) return Status();
    std::set<std::string> topics = group::named_topics(*group.topology->subtopologies);
    const auto add = [&](const auto& node) {
        topics.insert(node.source_topics.begin(), node.source_topics.end());
        if (node.sink_topic) topics.insert(*node.sink_topic);
    };
    if (const auto& description = group.topology_description) {
        for (const auto& subtopology : description->subtopologies) {
            for (const auto& node : subtopology.nodes) add(node);
        }
        for (const auto& store : description->global_stores) add(store.source);
    }
    for (const std::string& topic : topics) {
        if (!access.check(AclResource::topic, topic).ok()) {
            return Error{
                ErrorCode::topic_authorization_failed,
                "Describing group " + group.group_id + " needs DESCRIBE on all its topics."};
        }
    }
    return Status();
}

}  // namespace

io::Task<wire::StreamsGroupDescribeResponse> handle_streams_group_describe(
    Context* context, RequestContext* request, wire::StreamsGroupDescribeRequest message) {
    const Access access(context, request);
    wire::StreamsGroupDescribeResponse response;
    for (const std::string& group : message.group_ids) {
        DescribedStreams described;
        described.group_id = group;
        Status status = check_streams_group(*context, access, group);
        if (status.ok()) {
            const io::ShardId shard = shard_of_group(*context, group);
            auto found =
                co_await ask_groups(context, shard, &runtime::GroupCoordinator::describe_streams,
                                    group, message.include_topology_description);
            status = found.ok() ? check_topology_topics(access, *found) : Status(found.error());
            if (status.ok()) described = std::move(*found);
        }
        if (!status.ok()) {
            set_error(&described, status.error());
        } else if (message.include_authorized_operations) {
            described.authorized_operations = access.operations(AclResource::group, group);
        }
        request->failed(described.error_code);
        response.groups.push_back(std::move(described));
    }
    co_return response;
}

}  // namespace pabal::broker
