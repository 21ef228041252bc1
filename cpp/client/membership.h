// A member of a group of any kind: keeps the subscription, finds the coordinator, and sends the
// heartbeats when they are due. Leaves the group when the poller stops polling, and joins again
// when it polls. Subclasses speak the protocol and apply the assignments. Lives on the shard of its
// consumer.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "client/brokers.h"
#include "client/task_group.h"
#include "io/clock.h"
#include "io/gate.h"
#include "io/task.h"

namespace pabal::client {

class Membership {
public:
    // A partition as the group identifies it: by topic id (KIP-848) or by name (classic).
    struct Share {
        TopicId topic_id;
        std::string topic;
        PartitionIndex partition;

        auto operator<=>(const Share&) const = default;
    };
    using Target = std::set<Share>;

    virtual ~Membership();
    Membership(const Membership&) = delete;
    Membership& operator=(const Membership&) = delete;

    // Subscribes to topics, either by name or by a pattern, and joins the group. The brokers
    // evaluate the pattern, an RE2 expression; this needs KIP-848.
    void subscribe(std::vector<std::string> topics, std::string pattern);
    bool is_subscribed() const { return subscribed_; }
    // Leaves the group, so that other members get its partitions at once.
    virtual io::Task<void> leave();
    // Called when the poller has polled or has handled a rebalance.
    void wake();
    // Makes all tasks of the member end.
    void stop();

    const std::string& member_id() const { return member_id_; }
    // The generation in the classic protocol. 0 while the consumer is not a member.
    std::int32_t member_epoch() const { return epoch_; }

protected:
    // The response to a heartbeat in a group whose coordinator assigns the partitions: a consumer
    // group (KIP-848) or a share group (KIP-932).
    struct Reply {
        template <class Response>
        static Reply of(const Response& response);

        ErrorCode code = ErrorCode::none;
        std::optional<std::string> message;
        std::optional<std::string> member_id;
        std::int32_t epoch = 0;
        Duration interval;
        std::optional<Target> target;
    };
    // Sends such a heartbeat to the coordinator, with a time-out.
    using Exchange = std::function<io::Task<Result<Reply>>(BrokerId, Duration)>;

    // The heartbeat interval of such groups until the coordinator sends one.
    static constexpr Duration first_interval = Duration::seconds(5);

    Membership(io::Clock* clock, std::string group_id, Brokers* brokers, TaskGroup* tasks);

    // The parts that depend on the protocol.

    // Returns true if the group may know this member, so that it has to leave.
    virtual bool is_member() const { return has_sent_heartbeat_; }
    // Sends one heartbeat, handles the response, and clears `heartbeat_running_`.
    virtual io::Task<void> heartbeat() = 0;
    // Called when a heartbeat is urgent while another one is in flight.
    virtual void hurry() {}
    // Tells the coordinator that the member leaves.
    virtual io::Task<ErrorCode> send_leave_to(BrokerId coordinator) = 0;
    // Resets the state for the next membership.
    virtual void reset_membership() {}
    // Chooses a new member id, in a protocol in which the coordinator does not do that.
    virtual void choose_member_id() {}

    // The parts that depend on the consumer.

    // Returns the time after which the poller counts as stopped.
    virtual Instant poll_deadline() = 0;
    // Called before the member leaves because that time has passed.
    virtual void note_idleness() {}
    // Takes the next step towards `target_`.
    virtual io::Task<void> advance() = 0;
    // Gives up all partitions at once.
    virtual void drop_partitions() = 0;
    // Passes the coordinator's error to the poller. Returns true if the member should try again.
    virtual bool report(Error error) = 0;

    // Does the work of `heartbeat` in a group whose coordinator assigns the partitions.
    io::Task<void> heartbeat_by(Exchange exchange);
    // Makes the broker respond to a heartbeat that it holds back, by sending another request on the
    // same connection.
    io::Task<void> release_heartbeat();
    // Ends the membership after the group has removed this member. Other members may already read
    // its partitions.
    void lost();
    // Logs that the coordinator has removed this member with this error code, and calls `lost`.
    void removed(ErrorCode code);
    // Loses all partitions at once, leaves the group, and joins it with another member id. The
    // coordinator then refuses all earlier requests of this member that are still on their way.
    void rejoin_as_new_member();
    // Reports an error to the poller. The member joins again later, or ends its subscription.
    void fail(Error error);
    io::Task<Result<BrokerId>> find_coordinator(Instant deadline = Instant::never());
    static bool coordinator_is_unavailable(ErrorCode code);
    Error refusal(ErrorCode code, const std::optional<std::string>& message) const;
    void note_join();
    Events& events() { return brokers_.options().outages->events(); }
    Duration backoff() { return brokers_.backoff(failures_); }
    Duration request_timeout() const { return brokers_.options().request_timeout; }
    Duration leave_timeout() const;

    io::Clock& clock_;
    Brokers& brokers_;
    TaskGroup& tasks_;

    const std::string group_id_;
    std::string member_id_;
    std::int32_t epoch_ = 0;
    bool subscribed_ = false;
    bool stopping_ = false;
    std::vector<std::string> topics_;
    std::string pattern_;
    bool subscription_changed_ = false;
    bool heartbeat_running_ = false;
    bool interrupted_ = false;  // Another request was sent after the heartbeat that is in flight.
    bool urgent_ = false;
    Duration interval_ = first_interval;
    // never() while the member stays out of the group until the next poll.
    Instant next_heartbeat_;
    int failures_ = 0;
    std::optional<BrokerId> coordinator_;
    std::optional<Target> target_;

private:
    io::Task<void> run();
    io::Task<void> watch_poller();
    io::Task<void> replace_member_id();
    io::Task<void> send_leave();
    void take(Reply reply, Instant began);
    void take_failure(const Result<Reply>& reply, BrokerId broker);
    void end_membership();

    bool running_ = false;
    bool woken_ = false;
    // Set by `rejoin_as_new_member`, until `run` replaces the member id.
    bool needs_new_id_ = false;
    // The member id was replaced, and no heartbeat with the new id has succeeded yet.
    bool has_new_id_ = false;
    // A heartbeat was sent since the member last left. The coordinator may then know the member,
    // even if its response was lost.
    bool has_sent_heartbeat_ = false;
    bool was_assigned_ = false;  // The member has had partitions since it joined.
    int early_heartbeats_ = 0;
    Instant poll_deadline_;  // Without a poll by this time, the member leaves the group.
    std::unique_ptr<io::Gate> gate_;
};

template <class Response>
Membership::Reply Membership::Reply::of(const Response& response) {
    Reply reply{response.error_code, response.error_message, response.member_id,
                response.member_epoch, Duration::milliseconds(response.heartbeat_interval_ms)};
    if (!response.assignment) return reply;
    reply.target.emplace();
    for (const auto& topic : response.assignment->topic_partitions) {
        for (const PartitionIndex partition : topic.partitions) {
            reply.target->insert({topic.topic_id, "", partition});
        }
    }
    return reply;
}

}  // namespace pabal::client
