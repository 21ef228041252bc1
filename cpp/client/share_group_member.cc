#include "client/share_group_member.h"

#include <utility>

#include "base/uuid.h"
#include "wire/share_group_heartbeat.h"

namespace pabal::client {

ShareGroupMember::ShareGroupMember(io::Clock* clock, Prng random, std::string group_id,
                                   std::string rack, Brokers* brokers, TaskGroup* tasks,
                                   Owner owner)
    : Membership(clock, std::move(group_id), brokers, tasks),
      rack_(std::move(rack)),
      owner_(std::move(owner)) {
    member_id_ = Uuid::random(random).text();
}

io::Task<void> ShareGroupMember::heartbeat() {
    return heartbeat_by(std::bind_front(&ShareGroupMember::exchange, this));
}

io::Task<Result<Membership::Reply>> ShareGroupMember::exchange(BrokerId coordinator,
                                                               Duration timeout) {
    return send(coordinator, epoch_, timeout);
}

io::Task<ErrorCode> ShareGroupMember::send_leave_to(BrokerId coordinator) {
    auto left = co_await send(coordinator, -1, leave_timeout());
    co_return left.ok() ? left->code : left.error().code;
}

io::Task<Result<Membership::Reply>> ShareGroupMember::send(BrokerId coordinator, std::int32_t epoch,
                                                           Duration timeout) {
    wire::ShareGroupHeartbeatRequest request;
    request.group_id = group_id_;
    request.member_id = member_id_;
    request.member_epoch = epoch;
    // The coordinator repeats the assignment only for a request with the subscription, and the
    // response that a failed heartbeat lost may have had one.
    if (epoch == 0 || (epoch > 0 && failures_ > 0)) {
        request.subscribed_topic_names = topics_;
        if (!rack_.empty()) request.rack_id = rack_;
    }
    auto response = co_await brokers_.call<wire::ShareGroupHeartbeatResponse>(
        coordinator, std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    co_return Reply::of(*response);
}

io::Task<void> ShareGroupMember::advance() {
    if (!target_) co_return;
    assignment_ = *std::exchange(target_, std::nullopt);
    owner_.assignment_changed();
}

void ShareGroupMember::drop_partitions() {
    assignment_.clear();
    owner_.assignment_changed();
}

}  // namespace pabal::client
