// DescribeGroups: returns classic groups and their members.
//
// 3     authorized operations (KIP-430) · 4 static members (KIP-345)
// 6     an error for unknown groups (KIP-1043); earlier versions describe them as Dead
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/routing.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/describe_groups.h"

namespace pabal::broker {

io::Task<wire::DescribeGroupsResponse> handle_describe_groups(Context* context,
                                                              RequestContext* request,
                                                              wire::DescribeGroupsRequest message) {
    const Access access(context, request);
    wire::DescribeGroupsResponse response;
    for (std::string& group : message.groups) {
        if (const Status allowed = access.check(AclResource::group, group); !allowed.ok()) {
            auto& refused = response.groups.emplace_back();
            refused.group_id = std::move(group);
            set_error(&refused, allowed.error());
            if (request->version < 6) refused.error_message.reset();
            request->failed(refused.error_code);
            continue;
        }
        const io::ShardId shard = shard_of_group(*context, group);
        auto described = co_await ask_groups(context, shard, &runtime::GroupCoordinator::describe,
                                             std::move(group));
        const bool unknown = described.error_code == ErrorCode::group_id_not_found;
        if (request->version < 6) {
            described.error_message.reset();
            if (unknown) described.error_code = ErrorCode::none;
        }
        if (message.include_authorized_operations && described.error_code == ErrorCode::none)
            described.authorized_operations =
                access.operations(AclResource::group, described.group_id);
        request->failed(described.error_code);
        response.groups.push_back(std::move(described));
    }
    co_return response;
}

}  // namespace pabal::broker
