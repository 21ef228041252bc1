// ShareGroupDescribe (KIP-932): returns share groups, and their members with their assignments.
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/share_groups.h"
#include "wire/share_group_describe.h"

namespace pabal::broker {
namespace {

using DescribedSharers = wire::ShareGroupDescribeResponse::DescribedGroup;

Status check_shared_topics(const Access& access, const DescribedSharers& group) {
    for (const auto& member : group.members) {
        for (const auto& topic : member.assignment.topic_partitions)
            PABAL_TRY(access.check_topic_id(topic.topic_id, topic.topic_name));
    }
    return Status();
}

}  // namespace

io::Task<wire::ShareGroupDescribeResponse> handle_share_group_describe(
    Context* context, RequestContext* request, wire::ShareGroupDescribeRequest message) {
    const Access access(context, request);
    wire::ShareGroupDescribeResponse response;
    for (const std::string& group : message.group_ids) {
        DescribedSharers described;
        Status status = access.check(AclResource::group, group);
        if (status.ok()) status = check_share_group(*context, group);
        if (status.ok()) {
            group::Shard::UseShareGroup look = [&described](group::ShareGroup* found,
                                                            const auto& image, auto, auto) {
                described = found->describe(image);
                return Status();
            };
            const io::ShardId shard = shard_of_group(*context, group);
            status = co_await ask_groups(
                context, shard, &runtime::GroupCoordinator::use_share_group, group, false, look);
        }
        if (status.ok()) status = check_shared_topics(access, described);
        if (!status.ok()) {
            described = DescribedSharers();
            described.group_id = group;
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
