// DeleteGroups (KIP-229): deletes groups without members, and their committed offsets.
//
// 3     an error message for each group
#include "broker/access.h"
#include "broker/audit.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/routing.h"
#include "broker/share_groups.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/delete_groups.h"

namespace pabal::broker {
namespace {

// Returns nothing where the error code says it all.
std::optional<std::string> deletion_message(ErrorCode error) {
    if (error == ErrorCode::group_id_not_found) return "The group id does not exist.";
    if (error == ErrorCode::non_empty_group)
        return "The group is not empty. Stop its consumers first.";
    return std::nullopt;
}

io::Task<ErrorCode> delete_one_group(Context* context, std::string group) {
    if (context->shares) {
        const std::optional<std::set<TopicId>> all_topics;
        const auto removed =
            co_await ask_share_offsets(context, &runtime::ShareOffsets::remove, group, all_topics);
        // A group of another type has no state at the share coordinators.
        if (!removed.ok() && removed.error().code != ErrorCode::group_id_not_found)
            co_return removed.error().code;
    }
    const io::ShardId shard = shard_of_group(*context, group);
    co_return co_await ask_groups(context, shard, &runtime::GroupCoordinator::delete_group, group);
}

}  // namespace

io::Task<wire::DeleteGroupsResponse> handle_delete_groups(Context* context, RequestContext* request,
                                                          wire::DeleteGroupsRequest message) {
    const Access access(context, request);
    wire::DeleteGroupsResponse response;
    for (std::string& group : message.groups_names) {
        if (const Status allowed = access.check(AclResource::group, group); !allowed.ok()) {
            auto& refused = response.results.emplace_back();
            refused.group_id = std::move(group);
            set_error(&refused, allowed.error());
            request->failed(refused.error_code);
            continue;
        }
        const ErrorCode error = co_await delete_one_group(context, group);
        if (error == ErrorCode::none)
            audit_log(*context, *request).info("deleted a group", {{"group", group}});
        auto& result = response.results.emplace_back();
        result.group_id = std::move(group);
        result.error_code = error;
        result.error_message = deletion_message(error);
        request->failed(error);
    }
    co_return response;
}

}  // namespace pabal::broker
