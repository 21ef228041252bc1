// A member of a group of the classic protocol. It joins generations, distributes the assignments if
// it is the group's leader, and sends heartbeats. What the members offer and get is up to a
// `ClassicProtocol`: partitions for consumers, tasks for applications. Lives on its owner's shard.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "client/brokers.h"
#include "client/task_group.h"
#include "io/condition.h"

namespace pabal::wire {
struct JoinGroupResponse;
}

namespace pabal::client {

class ClassicProtocol {
public:
    // The subscription for the assignor of this name, or the assignment for the member of this id.
    struct Entry {
        std::string name;
        Bytes data;
    };
    using Entries = std::vector<Entry>;

    virtual ~ClassicProtocol() = default;

    // Returns the subscriptions for the next generation, in order of preference.
    virtual Entries offer() = 0;
    // Called when the member has a place in a new generation, but no assignment yet.
    virtual Status joined(const wire::JoinGroupResponse& response) = 0;
    // Returns the assignments of all members. Called for the group's leader only.
    virtual io::Task<Result<Entries>> lead(const wire::JoinGroupResponse* response) = 0;
    // `coordinator` has replicated the assignment, so it knows all commits before the join.
    virtual Status assigned(const Bytes& assignment, BrokerId coordinator) = 0;
    // Called after each error of a join or a heartbeat, including those of the functions above.
    // After unknown_member_id, other members may have what was assigned to this one.
    virtual void refused(const Error& error) = 0;
};

class ClassicMember {
public:
    struct Options {
        std::string group_id;
        std::optional<std::string> instance_id;
        Duration session_timeout;
        Duration rebalance_timeout;
        Duration heartbeat_timeout;  // Also for finding the coordinator.
        // Asks for a new generation when another broker has become the coordinator.
        bool rejoins_after_move = false;
    };

    ClassicMember(io::Clock* clock, Brokers* brokers, Options options, ClassicProtocol* protocol);

    // These two return the code of the error that `refused` got, if any. No heartbeat is sent
    // during a join.
    io::Task<ErrorCode> join();
    io::Task<ErrorCode> heartbeat();
    // Calls them whenever they are due, until `stop`. For owners that can join at any time.
    void start(TaskGroup* tasks, Duration heartbeat_interval);
    // Asks for a new generation.
    void rejoin();
    // Ignores the responses to running requests, and continues as a new member, or with this id.
    void reset(std::string member_id = "");
    // Ignores them too, and ends the tasks of `start`.
    void stop();
    // Leaves the group, unless the member is static. If that fails, its session expires.
    io::Task<ErrorCode> leave(BrokerId coordinator, Duration timeout);

    bool must_join() const { return must_join_; }
    const std::string& member_id() const { return member_id_; }
    std::optional<BrokerId> coordinator() const { return coordinator_; }

private:
    // These return no error if `round_` has changed meanwhile.
    io::Task<Status> send_join(std::uint64_t round);
    io::Task<Status> send_heartbeat(std::uint64_t round);
    io::Task<Result<BrokerId>> find_coordinator();
    Error refusal(BrokerId coordinator, ErrorCode code);
    void handle(const Error& error);
    io::Task<void> keep_joining();
    io::Task<void> keep_beating(Duration interval);

    io::Clock& clock_;
    Brokers& brokers_;
    const Options options_;
    ClassicProtocol& protocol_;
    std::optional<BrokerId> coordinator_;
    BrokerId assigned_by_ = no_broker;
    std::string member_id_;
    std::int32_t generation_ = -1;
    std::uint64_t round_ = 0;  // Grows with each join. Responses of earlier rounds are ignored.
    bool must_join_ = true;
    bool is_joining_ = false;
    bool is_stopping_ = false;
    io::Condition changed_;
};

// Returns true if the error only means that the member has to join the next generation.
bool calls_for_join(ErrorCode code);

}  // namespace pabal::client
