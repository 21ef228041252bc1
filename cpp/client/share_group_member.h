// A member of a share group (KIP-932). Nothing is revoked in such a group, so each assignment
// applies at once. Part of a share consumer, on its shard.
#pragma once

#include <functional>
#include <string>

#include "base/prng.h"
#include "client/membership.h"

namespace pabal::client {

class ShareGroupMember final : public Membership {
public:
    // The calls to the consumer.
    struct Owner {
        std::function<Instant()> poll_deadline;
        std::function<void()> assignment_changed;
        std::function<void(Error)> failed;
    };

    ShareGroupMember(io::Clock* clock, Prng random, std::string group_id, std::string rack,
                     Brokers* brokers, TaskGroup* tasks, Owner owner);

    const Target& assignment() const { return assignment_; }

private:
    io::Task<void> heartbeat() override;
    io::Task<ErrorCode> send_leave_to(BrokerId coordinator) override;
    Instant poll_deadline() override { return owner_.poll_deadline(); }
    io::Task<void> advance() override;
    void drop_partitions() override;
    bool report(Error error) override {
        owner_.failed(std::move(error));
        return false;
    }

    io::Task<Result<Reply>> exchange(BrokerId coordinator, Duration timeout);
    io::Task<Result<Reply>> send(BrokerId coordinator, std::int32_t epoch, Duration timeout);

    const std::string rack_;
    const Owner owner_;
    Target assignment_;
};

}  // namespace pabal::client
