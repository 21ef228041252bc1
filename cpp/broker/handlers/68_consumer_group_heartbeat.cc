// ConsumerGroupHeartbeat (KIP-848): joins a consumer group, keeps the member alive, acknowledges
// assignments, and leaves the group.
//
// 0     the coordinator generates the member id if it is empty
// 1     the client generates it (KIP-1082); subscriptions by regular expression
//
// As with classic heartbeats, the response is delayed until the assignment changes or the client
// sends another request, but not beyond the heartbeat interval. Clients that might wait for the
// response before they send another request are answered immediately.
#include <algorithm>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/imitation.h"
#include "group/member_id.h"
#include "metadata/features.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/consumer_group_heartbeat.h"

namespace pabal::broker {
namespace {

Error refusal(const wire::ConsumerGroupHeartbeatRequest& message, const RequestContext& request,
              const Access& access, const Context& context) {
    PABAL_TRY(Imitation(context, request).check_group_feature());
    PABAL_TRY(metadata::check_group_feature(*context.image()));
    if (message.subscribed_topic_names) {
        for (const std::string& topic : *message.subscribed_topic_names)
            PABAL_TRY(access.check(AclResource::topic, topic));
    }
    const auto invalid = [](std::string why) {
        return Error{ErrorCode::invalid_request, std::move(why)};
    };
    PABAL_TRY(group::check_heartbeat_fields(message));
    const bool joins = message.member_epoch == group::join_epoch;
    if (message.member_id.empty() && (request.version > 0 || !joins))
        return invalid("MemberId can't be empty.");
    if (joins) {
        if (!message.topic_partitions || !message.topic_partitions->empty())
            return invalid("TopicPartitions must be empty when (re-)joining.");
        if (!message.subscribed_topic_names && !message.subscribed_topic_regex)
            return invalid(
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when "
                "(re-)joining.");
    }
    const auto& assignors = context.groups.settings().consumer_assignors;
    if (message.server_assignor && std::find(assignors.begin(), assignors.end(),
                                             *message.server_assignor) == assignors.end()) {
        return Error{ErrorCode::unsupported_assignor,
                     "ServerAssignor " + *message.server_assignor + " is not supported."};
    }
    return Error{ErrorCode::none, ""};
}

}  // namespace

io::Task<wire::ConsumerGroupHeartbeatResponse> handle_consumer_group_heartbeat(
    Context* context, RequestContext* request, wire::ConsumerGroupHeartbeatRequest message) {
    wire::ConsumerGroupHeartbeatResponse response;
    Error refused = refusal(message, *request, Access(context, request), *context);
    if (refused.code != ErrorCode::none) {
        response.error_code = refused.code;
        response.error_message = std::move(refused.message);
        co_return response;
    }
    if (message.member_id.empty())
        message.member_id = group::make_member_id(request->client_id, &context->random);
    if (message.member_epoch < group::join_epoch) {
        context->groups.member_left(message.group_id, request->peer->lifetime);
    } else {
        context->groups.member_heard(message.group_id, message.member_id,
                                     message.member_epoch == group::join_epoch,
                                     request->peer->lifetime);
    }
    group::Caller caller = request->caller();
    group::LastHeartbeat last{message.group_id, message.member_id, request->received, Duration()};
    const bool may_wait = context->takes_shortcuts() && request->peer->supports_long_heartbeats();
    io::Gate** delayed = may_wait && !request->released ? &request->delayed : nullptr;
    response =
        co_await context->groups.consumer_heartbeat(std::move(message), std::move(caller), delayed);
    last.response_time = context->clock.now() - last.received;
    request->peer->group_heartbeat = std::move(last);
    co_return response;
}

}  // namespace pabal::broker
