// A member of a consumer group in the protocol of KIP-848. Sends heartbeats to the coordinator,
// which computes the assignments. Part of a consumer, on its shard.
#pragma once

#include "client/group_membership.h"

namespace pabal::wire {
struct ConsumerGroupHeartbeatRequest;
}  // namespace pabal::wire

namespace pabal::client {

class ConsumerGroupMember final : public GroupMembership {
public:
    ConsumerGroupMember(io::Clock* clock, Prng random, Options options, Brokers* brokers,
                        FetchedRecords* records, TaskGroup* tasks);

protected:
    io::Task<void> heartbeat() override;
    void hurry() override;
    void owned_changed(bool given_up) override;
    io::Task<ErrorCode> send_leave_to(BrokerId coordinator) override;
    void reset_membership() override;
    void choose_member_id() override;

private:
    io::Task<Result<Reply>> exchange(BrokerId coordinator, Duration timeout);
    void fill(wire::ConsumerGroupHeartbeatRequest* request);

    bool owned_changed_ = false;
};

}  // namespace pabal::client
