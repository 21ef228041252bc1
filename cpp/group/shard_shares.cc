// Passes the requests of share groups (KIP-932) to the groups of a shard.
#include "group/shard.h"

namespace pabal::group {

Status Shard::use_share_group(const std::string& id, bool creates, const UseShareGroup& use,
                              Moment moment, Effects* effects) {
    Group* group = find(id);
    if (group ? !group->share() : !creates) return no_such_group(id, share_group_type);
    if (group) {
        Status status = use(group->share(), *image_, moment, effects);
        arm(id, group);
        return status;
    }
    const auto first_epoch = static_cast<std::int32_t>(log_end_.value() % (INT32_MAX / 2));
    auto share = std::make_unique<ShareGroup>(id, &settings_->share, first_epoch);
    PABAL_TRY(use(share.get(), *image_, moment, effects));
    group = find_or_create(id, moment);
    group->modern = std::move(share);
    arm(id, group);
    return Status();
}

Duration Shard::share_heartbeat(const wire::ShareGroupHeartbeatRequest& request,
                                const Caller& caller, Moment moment, Effects* effects) {
    Duration delay;
    const auto beat = [&](ShareGroup* group, const auto& image, Moment, Effects*) -> Status {
        PABAL_TRY_ASSIGN(delay, group->heartbeat(request, caller, image, moment, effects));
        return Status();
    };
    const Status status = use_share_group(request.group_id, request.member_epoch == join_epoch,
                                          beat, moment, effects);
    if (!status.ok()) ShareGroup::refuse(caller.call, status.error(), effects);
    return delay;
}

wire::ShareGroupHeartbeatResponse Shard::end_heartbeat_delay(
    const wire::ShareGroupHeartbeatRequest& request, CallId call) {
    const Group* group = find(request.group_id);
    if (group && group->share()) return group->share()->end_heartbeat_delay(request, call);
    wire::ShareGroupHeartbeatResponse response;
    response.error_code = ErrorCode::unknown_member_id;
    return response;
}

}  // namespace pabal::group
