// LeaveGroup: removes members from a classic group.
//
// 0-2   one member, whose error is the top-level one
// 3     several members, also by group instance id (KIP-345) · 5 a reason (KIP-800)
//
// The group rebalances at once, but the response is delayed a little: close() of librdkafka 2.16
// hangs forever if the response arrives before the application has confirmed the revocation of its
// partitions.
#include "broker/dispatch.h"
#include "io/gate.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/leave_group.h"

namespace pabal::broker {
namespace {

// Several times what an application needs to confirm a revocation.
constexpr Duration leave_delay = Duration::milliseconds(10);

}  // namespace

io::Task<wire::LeaveGroupResponse> handle_leave_group(Context* context, RequestContext* request,
                                                      wire::LeaveGroupRequest message) {
    wire::LeaveGroupResponse response;
    if (message.group_id.empty()) {
        response.error_code = ErrorCode::invalid_group_id;
        co_return response;
    }
    const bool one = request->version < 3;
    if (one) message.members.emplace_back().member_id = std::move(message.member_id);
    context->groups.member_left(message.group_id, request->peer->lifetime);
    response = co_await context->groups.leave(std::move(message));
    if (one && response.error_code == ErrorCode::none)
        response.error_code = response.members.front().error_code;
    if (one) response.members.clear();
    for (const auto& member : response.members) request->failed(member.error_code);
    io::Sleep pause(context->clock, context->clock.now() + leave_delay);
    co_await pause;
    co_return response;
}

}  // namespace pabal::broker
