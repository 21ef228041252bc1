// SyncGroup: the leader of a classic group sends the assignment, and each member receives its own
// part.
//
// 3     static members (KIP-345) · 5 protocol type and name, which are mandatory (KIP-559)
#include "broker/dispatch.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/sync_group.h"

namespace pabal::broker {

io::Task<wire::SyncGroupResponse> handle_sync_group(Context* context, RequestContext* request,
                                                    wire::SyncGroupRequest message) {
    wire::SyncGroupResponse response;
    const bool has_protocol = message.protocol_type && message.protocol_name;
    if (request->version >= 5 && !has_protocol) {
        response.error_code = ErrorCode::inconsistent_group_protocol;
    } else if (message.group_id.empty()) {
        response.error_code = ErrorCode::invalid_group_id;
    } else {
        context->groups.member_heard(message.group_id, message.member_id, /*is_joining=*/false,
                                     request->peer->lifetime);
        response = co_await context->groups.sync(std::move(message));
    }
    co_return response;
}

}  // namespace pabal::broker
