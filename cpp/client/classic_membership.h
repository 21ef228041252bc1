// A consumer in a group of the classic protocol: it tells its `ClassicMember` when to join, offers
// its subscription, and assigns the partitions if it is the group's leader. Part of a consumer, on
// its shard.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/assignors.h"
#include "client/classic_member.h"
#include "client/group_membership.h"

namespace pabal::client {

class ClassicMembership final : public GroupMembership, ClassicProtocol {
public:
    ClassicMembership(io::Clock* clock, Prng random, Options options, Brokers* brokers,
                      FetchedRecords* records, TaskGroup* tasks);

protected:
    bool is_member() const override;
    io::Task<void> heartbeat() override;
    bool must_join() override;
    io::Task<void> join_group() override;
    void owned_changed(bool given_up) override;
    io::Task<ErrorCode> send_leave_to(BrokerId coordinator) override;
    void reset_membership() override;

private:
    Entries offer() override;
    Status joined(const wire::JoinGroupResponse& response) override;
    io::Task<Result<Entries>> lead(const wire::JoinGroupResponse* response) override;
    Status assigned(const Bytes& assignment, BrokerId coordinator) override;
    void refused(const Error& error) override;

    std::optional<std::int32_t> partition_count(const std::string& topic) const;
    bool topics_have_changed() const;

    const bool cooperative_;  // True if all assignors of this member are.
    ClassicMember member_;
    Instant not_before_;
    Assignor assignor_ = Assignor::range;
    std::vector<NamedPartition> assigned_;   // The last assignment, for the sticky assignor.
    std::int32_t assigned_generation_ = -1;  // The generation of that assignment.
    // Partition counts behind the last assignments. Empty unless this member is the group's leader.
    std::map<std::string, std::int32_t> counts_;
    Instant counted_at_;
};

}  // namespace pabal::client
