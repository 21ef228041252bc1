// StreamsGroupHeartbeat (KIP-1071): joins a streams group with a topology, keeps the member alive,
// acknowledges tasks, and leaves the group. Creates the missing internal topics of the topology in
// the name of the client.
//
// 1     asks for the description of the topology (KIP-1331); reports missing client tags
#include <algorithm>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/streams_groups.h"
#include "broker/topic_creation.h"
#include "controller/topic_name.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/partitions/internal_topics.h"
#include "wire/create_topics.h"
#include "wire/streams_group_heartbeat.h"

namespace pabal::broker {
namespace {

// After this time the creation goes on in the background, and the member gets its response.
constexpr Duration internal_topics_wait = Duration::seconds(1);

Status check_streams_request(const Context& context, const Access& access,
                             const wire::StreamsGroupHeartbeatRequest& message) {
    PABAL_TRY(check_streams_feature(context));
    if (message.topology) {
        for (const std::string& topic : group::named_topics(message.topology->subtopologies)) {
            if (runtime::is_internal_topic(topic)) {
                return Error{ErrorCode::streams_invalid_topology,
                             "A topology must not use the broker's topic " + topic + "."};
            }
            if (const Status valid = controller::check_topic_name(topic); !valid.ok())
                return Error{ErrorCode::streams_invalid_topology, valid.error().message};
            PABAL_TRY(access.check(AclResource::topic, topic));
        }
    }
    return group::check_streams_heartbeat(message);
}

// As in Kafka, no topic is created unless the client may create all of them.
Result<std::vector<TopicCreation::Topic>> topics_to_create(
    const Access& access, const std::vector<group::Topology::TopicInfo>& missing) {
    const bool may_create_any =
        access.allows(AclOperation::create, AclResource::cluster, cluster_resource_name);
    std::vector<TopicCreation::Topic> topics;
    for (const auto& each : missing) {
        if (!may_create_any)
            PABAL_TRY(access.check(AclOperation::create, AclResource::topic, each.name));
        auto& topic = topics.emplace_back();
        topic.name = each.name;
        topic.num_partitions = each.partitions;
        topic.replication_factor = each.replication_factor == 0 ? -1 : each.replication_factor;
        for (const auto& [key, value] : each.topic_configs) topic.configs.push_back({key, value});
    }
    return topics;
}

void explain_missing_topics(const std::string& reason,
                            wire::StreamsGroupHeartbeatResponse* response) {
    for (auto& [code, detail] : *response->status) {
        if (group::StatusCode(code) == group::StatusCode::missing_internal_topics)
            detail += "; " + reason;
    }
}

}  // namespace

io::Task<wire::StreamsGroupHeartbeatResponse> handle_streams_group_heartbeat(
    Context* context, RequestContext* request, wire::StreamsGroupHeartbeatRequest message) {
    const Access access(context, request);
    wire::StreamsGroupHeartbeatResponse response;
    response.status.emplace();
    const Status valid = check_streams_request(*context, access, message);
    if (!valid.ok()) {
        set_error(&response, valid.error());
        co_return response;
    }
    if (message.member_epoch < group::join_epoch) {
        context->groups.member_left(message.group_id, request->peer->lifetime);
    } else {
        context->groups.member_heard(message.group_id, message.member_id,
                                     message.member_epoch == group::join_epoch,
                                     request->peer->lifetime);
    }
    group::Caller caller = request->caller();
    Result<group::StreamsReply> reply =
        co_await context->groups.streams_heartbeat(std::move(message), request->version, caller);
    if (!reply.ok()) {
        set_error(&response, reply.error());
        co_return response;
    }
    response = std::move(reply->response);
    if (reply->missing_topics.empty()) co_return response;

    auto topics = topics_to_create(access, reply->missing_topics);
    if (!topics.ok()) {
        explain_missing_topics(topics.error().message, &response);
        co_return response;
    }
    const auto create = [request](Context* first, std::vector<TopicCreation::Topic> wanted) {
        return first->topic_creation->create(std::move(wanted), request,
                                             first->clock.now() + internal_topics_wait);
    };
    auto refused = co_await context->siblings.call(io::first_shard, create, std::move(*topics));
    for (const auto& [topic, error] : refused)
        explain_missing_topics("creating " + topic + " failed: " + error.message, &response);
    co_return response;
}

}  // namespace pabal::broker
