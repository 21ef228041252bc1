// ListGroups: returns the groups that this broker coordinates.
//
// 4     states, and a filter for them (KIP-518) · 5 types, and a filter for them (KIP-848)
#include <algorithm>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/routing.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/list_groups.h"

namespace pabal::broker {
namespace {

bool equal_ignoring_case(std::string_view a, std::string_view b) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](char x, char y) {
        return (x >= 'A' && x <= 'Z' ? x + 32 : x) == (y >= 'A' && y <= 'Z' ? y + 32 : y);
    });
}

bool passes(const std::vector<std::string>& filter, std::string_view word) {
    return filter.empty() || std::any_of(filter.begin(), filter.end(), [&](const auto& wanted) {
               return equal_ignoring_case(wanted, word);
           });
}

}  // namespace

io::Task<wire::ListGroupsResponse> handle_list_groups(Context* context, RequestContext* request,
                                                      wire::ListGroupsRequest message) {
    const Access access(context, request);
    wire::ListGroupsResponse response;
    for (io::ShardId shard = 0; shard < context->siblings.count(); ++shard) {
        auto part = co_await ask_groups(context, shard, &runtime::GroupCoordinator::list);
        if (part.error_code != ErrorCode::none) {
            part.groups.clear();
            co_return part;
        }
        for (auto& group : part.groups) response.groups.push_back(std::move(group));
    }
    std::erase_if(response.groups, [&](const auto& group) {
        return !passes(message.states_filter, group.group_state) ||
               !passes(message.types_filter, group.group_type) ||
               !access.allows(AclResource::group, group.group_id);
    });
    co_return response;
}

}  // namespace pabal::broker
