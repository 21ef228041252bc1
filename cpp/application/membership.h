// An instance as a member of its classic group. It joins each generation at once, with the tasks
// that it still holds, and assigns the tasks if it is the leader. Lives on the instance's own
// shard, where no function of the user can delay it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "application/context.h"
#include "application/group_protocol.h"
#include "client/brokers.h"
#include "client/task_group.h"
#include "io/condition.h"
#include "io/ports.h"

namespace pabal::wire {
struct JoinGroupResponse;
struct SyncGroupRequest;
}  // namespace pabal::wire

namespace pabal::application {

class Membership {
public:
    class Listener {
    public:
        virtual ~Listener() = default;
        virtual Candidate candidate() = 0;
        // The member may commit in this generation for the tasks that it holds.
        virtual void joined(const std::string& member_id, std::int32_t generation) = 0;
        // `coordinator` has replicated this assignment, so it knows all commits before the join.
        virtual void assigned(const Assignment& assignment, BrokerId coordinator) = 0;
        // Other members may have its tasks.
        virtual void lost() = 0;
        virtual void failed(const Error& error) = 0;
    };

    // `member_id` is that of a predecessor whose process has ended, or empty.
    Membership(io::Ports* ports, const Context* context, Listener* listener, std::string member_id);

    void start();
    // Asks for a new generation, because the candidate has changed.
    void rejoin();
    // Leaves the group and ends all requests.
    io::Task<void> stop();

private:
    io::Task<void> keep_joining();
    io::Task<Status> join();
    Status lead(const wire::JoinGroupResponse& response, wire::SyncGroupRequest* sync) const;
    io::Task<void> keep_beating();
    io::Task<Status> beat();
    io::Task<Result<BrokerId>> coordinator();
    // Returns true if the next request can be sent without a pause.
    bool handle(const Error& error);
    void lose();
    io::Task<void> fence_orphans(std::vector<Peer> peers);

    io::Clock& clock_;
    const Context& context_;
    Listener& listener_;
    const std::string& group_;
    const Duration timeout_;
    client::Brokers brokers_;
    client::TaskGroup tasks_;
    io::Condition changed_;
    std::optional<BrokerId> coordinator_;
    BrokerId assigned_by_ = no_broker;
    std::string member_id_;
    std::int32_t generation_ = -1;
    std::uint64_t join_count_ = 0;  // Responses from before the latest join are ignored.
    bool must_join_ = true;
    bool is_joining_ = false;
    bool is_stopping_ = false;
};

}  // namespace pabal::application
