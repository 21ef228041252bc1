// Heartbeat: keeps a member of a classic group alive and informs it of rebalances.
//
// 3     static members (KIP-345)
//
// The response is delayed until the group changes, so that members learn of a rebalance at once. It
// is sent after at most four seconds, or when the client sends another request. Clients that might
// wait for the response before they send one are answered immediately, as in Kafka.
// librdkafka may be asked to repeat its first heartbeat (broker/first_heartbeat.h).
#include "broker/dispatch.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/heartbeat.h"

namespace pabal::broker {

io::Task<wire::HeartbeatResponse> handle_heartbeat(Context* context, RequestContext* request,
                                                   wire::HeartbeatRequest message) {
    wire::HeartbeatResponse response;
    if (message.group_id.empty()) {
        response.error_code = ErrorCode::invalid_group_id;
        co_return response;
    }
    context->groups.member_heard(message.group_id, message.member_id, /*is_joining=*/false,
                                 request->peer->lifetime);
    const bool may_wait = context->takes_shortcuts() && request->peer->supports_long_heartbeats();
    io::Gate** delayed = may_wait && !request->released ? &request->delayed : nullptr;
    response = co_await context->groups.heartbeat(std::move(message), delayed);
    if (may_wait && request->peer->is_librdkafka()) {
        response.error_code = request->peer->first_heartbeat.amend(
            response.error_code, context->clock.now() - request->received, request->released);
    }
    co_return response;
}

}  // namespace pabal::broker
