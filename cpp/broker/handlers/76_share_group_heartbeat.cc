// ShareGroupHeartbeat (KIP-932): joins a share group, keeps the member alive, and leaves the group.
//
// The response is delayed as in a consumer group. A new member, whatever its client, also waits a
// moment for the state of its partitions, so that its first response has an assignment.
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/share_groups.h"
#include "wire/share_group_heartbeat.h"

namespace pabal::broker {
namespace {

Status check_share_member(const Context& context, const Access& access,
                          const wire::ShareGroupHeartbeatRequest& message) {
    PABAL_TRY(check_share_feature(context));
    if (message.subscribed_topic_names) {
        for (const std::string& topic : *message.subscribed_topic_names)
            PABAL_TRY(access.check(AclResource::topic, topic));
    }
    return group::check_share_heartbeat(message);
}

}  // namespace

io::Task<wire::ShareGroupHeartbeatResponse> handle_share_group_heartbeat(
    Context* context, RequestContext* request, wire::ShareGroupHeartbeatRequest message) {
    wire::ShareGroupHeartbeatResponse response;
    const Status valid = check_share_member(*context, Access(context, request), message);
    if (!valid.ok()) {
        set_error(&response, valid.error());
        co_return response;
    }
    group::LastHeartbeat last{message.group_id, message.member_id, request->received, Duration()};
    const bool may_wait =
        request->peer->supports_long_heartbeats() || message.member_epoch == group::join_epoch;
    io::Gate** delayed =
        may_wait && context->takes_shortcuts() && !request->released ? &request->delayed : nullptr;
    group::Caller caller = request->caller();
    response =
        co_await context->groups.share_heartbeat(std::move(message), std::move(caller), delayed);
    last.response_time = context->clock.now() - last.received;
    request->peer->group_heartbeat = std::move(last);
    co_return response;
}

}  // namespace pabal::broker
