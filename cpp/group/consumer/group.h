// One group of the consumer group protocol (KIP-848). Members send their subscriptions in
// heartbeats, and the coordinator computes a target assignment. Each member moves to its target
// independently of the others: it first revokes the partitions that others get. Owned by the shard
// of its __consumer_offsets partition. Pure: it takes requests, the time and the cluster metadata,
// and returns records and responses.
//
// The states of a member:
//
//   unrevoked   it owns partitions that are not in its target, until a heartbeat shows that it has
//               revoked them
//   unreleased  its target has partitions that other members own, until they have revoked them
//   stable      it has its target assignment
//
// While a group changes from one protocol to the other, it has members of both. Classic members get
// their assignment with JoinGroup and SyncGroup. Their generation is the member epoch, and none of
// them is the leader. If their assignment changes, the heartbeat response asks them to join again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/error_code.h"
#include "base/result.h"
#include "base/time.h"
#include "group/consumer/assignment.h"
#include "group/consumer/last_heartbeat.h"
#include "group/effects.h"
#include "group/heartbeat.h"
#include "group/settings.h"
#include "wire/consumer_group_describe.h"
#include "wire/consumer_group_heartbeat.h"
#include "wire/leave_group.h"

namespace pabal {
class Prng;
}
namespace pabal::metadata {
class ClusterImage;
}

namespace pabal::group {

struct ConsumerMember;
struct ConsumerMemberMetadata;
struct ConsumerTarget;
struct ConsumerCurrent;
struct ConsumerPattern;
struct Joiner;
struct MigratingMember;

class ConsumerGroup {
public:
    // `settings` must outlive the group.
    ConsumerGroup(std::string id, const Settings* settings);
    ~ConsumerGroup();

    bool is_empty() const { return members_.empty(); }
    std::size_t member_count() const { return members_.size(); }
    std::string_view state() const;  // Kafka's name, for example "Reconciling".
    bool subscribes(const std::string& topic) const;

    // Handles a heartbeat; the caller has validated its fields. Returns zero if the response is in
    // `effects`. Otherwise the response is delayed until something changes for the member, but at
    // most for the returned time. After that, `end_heartbeat_delay` returns the response.
    Duration heartbeat(const wire::ConsumerGroupHeartbeatRequest& request, const Caller& caller,
                       const metadata::ClusterImage& image, Moment moment, Effects* effects);
    wire::ConsumerGroupHeartbeatResponse end_heartbeat_delay(
        const wire::ConsumerGroupHeartbeatRequest& request, CallId call);
    // Checks the member id and instance id of a request to leave. Errors: UNKNOWN_MEMBER_ID,
    // FENCED_INSTANCE_ID.
    Status check_leave(const wire::ConsumerGroupHeartbeatRequest& request) const;
    // Checks whether the member may fetch offsets with this epoch. Requests without a member and an
    // epoch always may. Errors: UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, and ILLEGAL_GENERATION for a
    // classic member.
    ErrorCode check_fetch(const std::optional<std::string>& member, std::int32_t epoch) const;
    // Checks whether the member may commit offsets with this epoch. If the epoch is older than the
    // current one, `*older_epoch` is set. The caller then checks each partition with
    // `check_partition_commit`, which requires that the member has owned the partition since that
    // epoch (KIP-1251).
    ErrorCode check_commit(const std::string& member, std::int32_t epoch, int version,
                           bool* older_epoch) const;
    ErrorCode check_partition_commit(const std::string& member, std::int32_t epoch,
                                     const TopicPartition& partition) const;
    // Makes all members revoke their partitions before they get their target assignment again.
    void rebalance(const metadata::ClusterImage& image, Moment moment, Effects* effects);
    // Updates the target assignment after topics were created, deleted or extended, or ACLs
    // changed.
    void metadata_changed(const metadata::ClusterImage& image, Moment moment, Effects* effects);
    wire::ConsumerGroupDescribeResponse::DescribedGroup describe(
        const metadata::ClusterImage& image) const;

    // --- members of the classic protocol (KIP-848)

    bool has_member(const std::string& id) const { return members_.count(id) > 0; }
    // Takes over the members of a classic group with their assignments. `generation` becomes the
    // group epoch. Must be called before any member joins. Error: GROUP_ID_NOT_FOUND if a member
    // does not use the embedded consumer protocol, has a custom assignor, or shares a partition.
    Status adopt(std::int32_t generation, bool is_stable,
                 const std::vector<MigratingMember>& members, const metadata::ClusterImage& image,
                 Moment moment);
    void join(const wire::JoinGroupRequest& request, const Joiner& joiner,
              const metadata::ClusterImage& image, Moment moment, Prng* random, Effects* effects);
    void sync(const wire::SyncGroupRequest& request, CallId call,
              const metadata::ClusterImage& image, Moment moment, Effects* effects);
    ErrorCode heartbeat(const wire::HeartbeatRequest& request, Moment moment);
    // See ClassicGroup::delay_heartbeat.
    Duration delay_heartbeat(const std::string& member, CallId call);
    // Returns the members, of either protocol, that a LeaveGroup request removes. Appends one
    // response for each member of the request, in the same order.
    std::set<std::string> leaving(
        const wire::LeaveGroupRequest& request,
        std::vector<wire::LeaveGroupResponse::MemberResponse>* responses) const;
    void remove_members(const std::set<std::string>& ids, const metadata::ClusterImage& image,
                        Moment moment, Effects* effects);
    // Returns whether the group becomes a classic one when these members leave: then only classic
    // members remain, and downgrades are enabled.
    bool becomes_classic_without(const std::set<std::string>& leaving) const;
    // Returns whether the last member of the consumer protocol was replaced by a classic member
    // with the same instance id.
    bool became_classic() const { return became_classic_; }
    // Returns whether all members have reached the group epoch.
    bool is_settled() const;
    std::int32_t epoch() const { return epoch_; }
    // Returns the members that stay when `leaving` leave, with their target assignments.
    std::vector<MigratingMember> migrating_members(const std::set<std::string>& leaving,
                                                   const metadata::ClusterImage& image) const;

    // --- the log

    // Apply records while the log is loaded. A record without a value is a tombstone.
    void replay(const ConsumerMemberMetadata& record, Moment moment);
    void replay(const ConsumerTarget& record);
    void replay(const ConsumerCurrent& record, Moment moment);
    void replay(const ConsumerPattern& record);
    void replay_epoch(std::int32_t epoch, std::int64_t hash);
    void replay_target_epoch(std::int32_t epoch, std::int64_t timestamp);
    // Appends tombstones for all records of the group, which is deleted or becomes a classic one.
    void write_tombstones(Effects* effects) const;
    // Appends the fewest records that restore the group.
    void snapshot(Effects* effects) const;

    // --- time

    Instant deadline() const;
    // Returns the members that `elapsed` removes at this time.
    std::set<std::string> overdue(Moment moment) const;
    void elapsed(const metadata::ClusterImage& image, Moment moment, Effects* effects);
    // Returns how long a member has to send another heartbeat after the connection of `last` was
    // closed. Returns nothing if it has done so, or if only its session timeout applies.
    std::optional<Duration> time_to_reconnect(const LastHeartbeat& last,
                                              const metadata::ClusterImage& image) const;
    // Makes the member overdue. It must exist.
    void end_session(const std::string& member, Moment moment);
    // Responds to all delayed heartbeats: with UNKNOWN_MEMBER_ID for the members in `leaving`, with
    // `error` for the others.
    void abandon(ErrorCode error, Effects* effects, const std::set<std::string>& leaving = {});

private:
    using Member = ConsumerMember;
    using Request = wire::ConsumerGroupHeartbeatRequest;

    void read_config(const metadata::ClusterImage& image);
    Result<Member*> find_or_join(const Request& request, Effects* effects);
    Member* add_member(const std::string& id);
    // Returns the member with this instance id, or null. That is quick if it is `claimant`.
    Member* find_instance(const std::string& instance, const std::string& claimant) const;
    // Replaces a static member that has joined again with a new member id. If another member has
    // that id, it is removed, and the caller starts a new group epoch.
    Member* replace_static_member(const std::string& old_id, const std::string& new_id,
                                  Effects* effects);
    ErrorCode check_heartbeat_epoch(const Member& member, const Request& request) const;
    enum class Change { none, details, subscription };
    Status check_pattern(const Request& request) const;
    Change update(Member* member, const Request& request, const Caller& caller);
    Change replace(Member* member, Member updated);
    void leave(Member* member, const Request& request, const Caller& caller,
               const metadata::ClusterImage& image, Moment moment, Effects* effects);
    void remove_member(const std::string& id, Effects* effects);
    void begin_session(Member* member, Moment moment) const;

    bool supports(const wire::JoinGroupRequest& request) const;
    Result<Member*> find_or_join(const wire::JoinGroupRequest& request, const std::string& id,
                                 Effects* effects);
    ErrorCode find_member(const std::string& id, const std::optional<std::string>& instance,
                          Member** member) const;
    ErrorCode find_classic(const std::string& id, const std::optional<std::string>& instance,
                           Member** member) const;
    static ErrorCode check_epoch(const Member& member, std::int32_t epoch);
    bool must_rejoin(const Member& member) const;
    static void await_rejoin(Member* member, Moment moment);

    // Starts a new group epoch if members, subscriptions or topics have `changed`, and computes its
    // target assignment.
    void refresh(bool changed, const metadata::ClusterImage& image, Moment moment,
                 Effects* effects);
    void compute_target(const metadata::ClusterImage& image, Moment moment, Effects* effects);
    bool reconcile(Member* member, const std::optional<Assignment>& owned, Moment moment);
    // Returns the rebalance timeout plus one heartbeat interval from now: a member that revokes
    // partitions in time may confirm it with its next heartbeat.
    Instant revocation_deadline(const Member& member, Moment moment) const;
    bool advance(Member* member, std::int32_t epoch, const std::optional<Assignment>& owned);
    // Reconciles the members whose heartbeat response is delayed, and responds to those for which
    // something changed.
    void answer_delayed_heartbeats(Moment moment, Effects* effects);
    // Sets the partitions that the member owns. New ones get `epoch` as their assignment epoch.
    void set_held(Member* member, Assignment assigned, Assignment pending_revocation,
                  std::int32_t epoch);
    bool held_by_other(const TopicPartition& partition, const Member& member) const;
    // The existing topics to which the members subscribe. Equal subscriptions share one set.
    struct Subscriptions {
        struct Subscription {
            const std::vector<std::string>* names;
            const std::string* pattern;
            bool operator<(const Subscription& other) const {
                return std::tie(*names, *pattern) < std::tie(*other.names, *other.pattern);
            }
        };
        std::map<Subscription, std::set<TopicId>> topics;
        std::vector<const std::set<TopicId>*> of_member;  // In the order of members_.
        std::set<TopicId> all;
    };
    Subscriptions subscriptions(const metadata::ClusterImage& image) const;
    // Matches new regular expressions against the topic names, or all of them with `match_all`, and
    // removes those that are no longer used. Returns whether the topics of one have changed.
    bool match_patterns(bool match_all, const metadata::ClusterImage& image, Moment moment,
                        Effects* effects);
    std::string assignor() const;
    wire::ConsumerGroupHeartbeatResponse response_for(const Member& member,
                                                      bool with_assignment) const;
    static void refuse(CallId call, ErrorCode error, std::string message, Effects* effects);
    static void refuse_heartbeat(Member* member, ErrorCode error, std::string message,
                                 Effects* effects);
    void write_current(const Member& member, Effects* effects) const;
    void write_target(const std::string& member, const Assignment& target, Effects* effects) const;
    void write_metadata(const Member& member, Effects* effects) const;
    void write_removal(const std::string& member, Effects* effects) const;

    std::string id_;
    const Settings* settings_;
    // From the config of this group, or else of the broker.
    std::int32_t heartbeat_interval_ms_;
    std::int32_t session_timeout_ms_;
    std::int32_t epoch_ = 0;
    std::int32_t target_epoch_ = 0;
    std::int64_t target_timestamp_ = 0;
    std::int64_t metadata_hash_ = 0;
    bool became_classic_ = false;
    bool was_adopted_in_rebalance_ = false;  // Its first heartbeat has to compute the targets.
    std::map<std::string, std::unique_ptr<Member>> members_;
    std::map<std::string, Assignment> targets_;  // By member id.
    // Invariant: one-owner-per-partition-per-generation. The owner of each partition, until it has
    // confirmed a revocation.
    std::map<TopicPartition, std::string> holders_;
    // The matching topic names by regular expression, as in the log.
    std::map<std::string, std::set<std::string>> matched_;
};

}  // namespace pabal::group
