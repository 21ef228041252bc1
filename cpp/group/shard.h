// The groups in one partition of __consumer_offsets, with their members, committed offsets and
// timers. Owned by the coordinator of that partition. Pure: it takes requests and the time, and
// returns records and responses. The state changes as soon as a record is created. If the record
// cannot be written, the shard is discarded and loaded again.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "base/error_code.h"
#include "base/prng.h"
#include "base/result.h"
#include "group/classic/group.h"
#include "group/consumer/group.h"
#include "group/effects.h"
#include "group/group_record.h"
#include "group/offsets.h"
#include "group/settings.h"
#include "group/share/group.h"
#include "group/streams/group.h"
#include "group/summary.h"
#include "wire/delete_groups.h"
#include "wire/list_groups.h"
#include "wire/offset_commit.h"
#include "wire/offset_delete.h"
#include "wire/offset_fetch.h"
#include "wire/txn_offset_commit.h"

namespace pabal::group {

// The groups that have lost live members only because a test has advanced the clock. In real time
// these would still be members, so they keep offsets from expiring. For each group, the topics with
// offsets to which none of them subscribes.
using AbsentMembers = std::map<std::string, std::set<std::string>>;

class Shard {
public:
    // `settings` must outlive the shard.
    Shard(const Settings* settings, Prng random) : settings_(settings), random_(random) {}
    ~Shard();
    Shard(const Shard&) = delete;
    Shard& operator=(const Shard&) = delete;

    // Applies a record while the log is loaded. `producer` is set if the record belongs to a
    // transaction. Returns an error if the record is malformed.
    Status replay(const record::KeyValue& record, Moment moment,
                  ProducerId producer = no_producer_id);

    // The caller has validated the group id and the session timeout.
    void join(const wire::JoinGroupRequest& request, const Joiner& joiner, Moment moment,
              Effects* effects);
    void sync(const wire::SyncGroupRequest& request, CallId call, Moment moment, Effects* effects);
    ErrorCode heartbeat(const wire::HeartbeatRequest& request, Moment moment);
    // See ClassicGroup::delay_heartbeat.
    Duration delay_heartbeat(const wire::HeartbeatRequest& request, CallId call);
    wire::LeaveGroupResponse leave(const wire::LeaveGroupRequest& request, Moment moment,
                                   Effects* effects);

    // Starts a rebalance of a classic or consumer group although its members are the same. Error:
    // GROUP_ID_NOT_FOUND if there is no such group with members.
    ErrorCode rebalance(const std::string& group, Moment moment, Effects* effects);

    // See ConsumerGroup::heartbeat and end_heartbeat_delay.
    Duration consumer_heartbeat(const wire::ConsumerGroupHeartbeatRequest& request,
                                const Caller& caller, Moment moment, Effects* effects);
    wire::ConsumerGroupHeartbeatResponse end_heartbeat_delay(
        const wire::ConsumerGroupHeartbeatRequest& request, CallId call);
    // See ConsumerGroup::time_to_reconnect.
    std::optional<Duration> time_to_reconnect(const LastHeartbeat& last) const;
    // Ends the member's session unless it has reconnected. The next `elapsed` removes the member.
    void reconnect_timed_out(const LastHeartbeat& last, Moment moment);
    // Error: GROUP_ID_NOT_FOUND if there is no such group or it uses the classic protocol.
    wire::ConsumerGroupDescribeResponse::DescribedGroup describe_consumer(
        const std::string& group) const;

    // See StreamsGroup. Further error of these three: GROUP_ID_NOT_FOUND if there is no such group
    // or it has another type.
    Result<StreamsReply> streams_heartbeat(const wire::StreamsGroupHeartbeatRequest& request,
                                           int version, const Caller& caller, Moment moment,
                                           Effects* effects);
    Status set_topology_description(
        const wire::StreamsGroupTopologyDescriptionUpdateRequest& request);
    Result<StreamsGroup::Described> describe_streams(const std::string& group,
                                                     bool with_description) const;
    // Adds the streams groups that have members to the counts.
    void count_streams_groups(std::map<std::string_view, std::size_t>* by_state) const;

    // See ShareGroup. Further error: GROUP_ID_NOT_FOUND as for streams groups.
    Duration share_heartbeat(const wire::ShareGroupHeartbeatRequest& request, const Caller& caller,
                             Moment moment, Effects* effects);
    wire::ShareGroupHeartbeatResponse end_heartbeat_delay(
        const wire::ShareGroupHeartbeatRequest& request, CallId call);
    // A new share group starts its epochs at this offset, so they are above those of a deleted
    // group of the same name, and fence the leaders that still have its state.
    void log_ends_at(Offset end) { log_end_ = end; }
    // Calls `use` with a share group, which is first created if `creates` is set.
    using UseShareGroup =
        std::function<Status(ShareGroup*, const metadata::ClusterImage&, Moment, Effects*)>;
    Status use_share_group(const std::string& group, bool creates, const UseShareGroup& use,
                           Moment moment, Effects* effects);

    // Updates the cluster metadata after a change that affects no topics. Settings of groups may
    // have changed.
    void learn_settings(std::shared_ptr<const metadata::ClusterImage> image) {
        image_ = std::move(image);
    }
    // Updates the cluster metadata and the target assignments that depend on it. Must be called
    // before the first request, and whenever topics have changed.
    void learn(std::shared_ptr<const metadata::ClusterImage> image, Moment moment,
               Effects* effects);

    // The topics of the request exist and have both names and ids, whatever its version. The
    // response has the order of the request.
    wire::OffsetCommitResponse commit(const wire::OffsetCommitRequest& request, int version,
                                      Moment moment, Effects* effects);
    // Commits offsets as part of the producer's transaction (KIP-98, KIP-447). The caller writes
    // the records in a batch of the transaction. The offsets apply once it is committed. The topics
    // are as for `commit`, and the errors are those of the newest version.
    wire::TxnOffsetCommitResponse commit_in_transaction(const wire::TxnOffsetCommitRequest& request,
                                                        Moment moment, Effects* effects);
    // Applies the offsets of the producer's transaction, or discards them if it was aborted.
    // Returns the groups that had such offsets.
    std::vector<std::string> end_transaction(ProducerId producer, bool commit);
    // Returns the committed offsets of one group, by topic name; of all topics if the request has
    // no list of topics. With `require_stable`, partitions for which an open transaction has
    // offsets get UNSTABLE_OFFSET_COMMIT.
    wire::OffsetFetchResponse::OffsetFetchResponseGroup fetch(
        const wire::OffsetFetchRequest::OffsetFetchRequestGroup& request,
        bool require_stable) const;
    wire::OffsetDeleteResponse delete_offsets(const wire::OffsetDeleteRequest& request,
                                              Moment moment, Effects* effects);

    // Error: GROUP_ID_NOT_FOUND, with the state Dead, if there is no such classic group.
    wire::DescribeGroupsResponse::DescribedGroup describe(const std::string& group) const;
    // Appends all groups to `listed`, ordered by group id.
    void list(std::vector<wire::ListGroupsResponse::ListedGroup>* listed) const;
    // COORDINATOR_NOT_AVAILABLE for a share group whose state has not been deleted.
    ErrorCode delete_group(const std::string& group, Effects* effects);

    // Removes the offsets of a deleted topic, from all groups or from one.
    void topic_deleted(const std::string& topic, TopicId id, Effects* effects);
    void topic_deleted(const std::string& group, const std::string& topic, TopicId id,
                       Effects* effects);
    // Removes offsets that are older than offsets.retention.minutes, and groups that have neither
    // members nor offsets.
    void expire_offsets(Moment moment, Effects* effects, const AbsentMembers& absent = {});
    void expire_offsets(const std::string& group, Moment moment, Effects* effects,
                        const AbsentMembers& absent);
    // Returns whether `expire_offsets` would remove something `then`.
    bool has_expired(WallTime then, const AbsentMembers& absent) const;
    // Returns the topics of the group's offsets to which no member subscribes.
    std::set<std::string> unread_topics(const std::string& group) const;
    // For a group with a record of a later Kafka, which may be a recent commit or a member.
    void exempt_from_expiry(std::string_view group) { exempt_from_expiry_.emplace(group); }

    // Returns when to call `elapsed` next. This may be earlier than necessary, never later.
    Instant deadline() const;
    void elapsed(Moment moment, Effects* effects);
    // Returns the groups that `elapsed` would look at.
    std::vector<std::string> due_ids(Instant now) const;
    // Responds with `error` to all requests that wait. The caller then discards the shard.
    void abandon(ErrorCode error, Effects* effects);

    std::size_t group_count() const { return groups_.size(); }
    std::vector<std::string> ids() const;
    // Returns false for the members of share groups.
    bool has_member(const std::string& group, const std::string& member) const;

    // Returns the estimated memory of the group; nothing while it has members, timers or offsets of
    // an open transaction.
    std::optional<std::size_t> idle_bytes(const std::string& group) const;
    // Forgets the group without a record; the caller restores it before its next request. Returns
    // whether the log has state for it.
    bool evict(const std::string& group);
    // Takes over the groups of `other`, none of which is in this shard.
    void adopt(Shard* other);
    // Returns nothing if the log has no state for the group.
    std::optional<Summary> summary(const std::string& group) const;
    // Passes `take` the fewest records that restore an existing group, as arguments for `replay`.
    void snapshot(const std::string& group,
                  const std::function<void(record::KeyValue, ProducerId)>& take) const;

private:
    struct Group {
        explicit Group(ClassicGroup made) : classic(std::move(made)) {}
        ClassicGroup classic;  // Has no members while `modern` is set.
        std::variant<std::monostate, std::unique_ptr<ConsumerGroup>, std::unique_ptr<StreamsGroup>,
                     std::unique_ptr<ShareGroup>>
            modern;
        Offsets offsets;
        std::map<ProducerId, Offsets> pending;  // The offsets of open transactions.
        bool has_record = false;                // The log has a GroupMetadata record of the group.
        Instant armed = Instant::never();       // The group's deadline in timers_.

        // These return null if the group is of another kind.
        template <class Kind>
        Kind* as() const {
            const auto* held = std::get_if<std::unique_ptr<Kind>>(&modern);
            return held ? held->get() : nullptr;
        }
        ConsumerGroup* consumer() const { return as<ConsumerGroup>(); }
        StreamsGroup* streams() const { return as<StreamsGroup>(); }
        ShareGroup* share() const { return as<ShareGroup>(); }
        // Calls `use` with the group, unless it is a classic one.
        template <class Use>
        void visit(Use use) const {
            if (consumer()) use(*consumer());
            if (streams()) use(*streams());
            if (share()) use(*share());
        }
        template <class Kind>
        void drop() {
            if (as<Kind>()) modern = std::monostate();
        }

        bool is_classic() const { return std::holds_alternative<std::monostate>(modern); }
        bool has_records() const {
            return has_record || !is_classic() || !offsets.empty() || !pending.empty();
        }
    };

    Group* find(const std::string& id);
    const Group* find(const std::string& id) const;
    Group* find_or_create(const std::string& id, Moment moment);
    void remove(const std::string& id);
    // Updates the group's timer. Must be called after each change that may bring its deadline
    // forward.
    void arm(const std::string& id, Group* group);
    void remove_offset(const std::string& id, Group* group, const std::string& topic,
                       PartitionIndex partition, Effects* effects);
    void remove_pending(Group* group, const std::string& topic, PartitionIndex partition);
    static bool has_pending(const Group& group, const std::string& topic, PartitionIndex partition);
    // The error with which a member of a consumer or streams group is refused, if it is.
    template <class Topics>
    ErrorCode check_member(const Group& group, const std::string& member, std::int32_t epoch,
                           int version, const Topics& topics) const;
    ErrorCode check_commit_in_transaction(const wire::TxnOffsetCommitRequest& request,
                                          Moment moment);
    template <class Response, class Request>
    Response write_commits(const Request& request, ErrorCode error, ProducerId producer,
                           Moment moment, Effects* effects);
    // As a part of the producer's transaction, unless that is -1.
    void set_offset(const std::string& id, const std::string& topic, PartitionIndex partition,
                    CommittedOffset offset, ProducerId producer, Moment moment);
    static wire::ListGroupsResponse::ListedGroup listing(const std::string& id, const Group& group);
    // Returns when the offset's retention time starts.
    static std::int64_t retained_since(const Group& group, const CommittedOffset& offset);
    bool may_expire(const std::string& id, const Group& group) const;
    std::vector<std::pair<std::string, PartitionIndex>> expired_offsets(
        const std::string& id, WallTime now, const AbsentMembers& absent) const;
    void restart_retention(const std::string& id, Group* group, Moment moment, Effects* effects);
    bool is_unused(const Group& group) const;
    bool is_empty(const Group& group) const;
    // Returns whether the group has members whose subscriptions are known.
    bool is_reading(const Group& group) const;
    bool subscribes(const Group& group, const std::string& topic) const;
    Group* find_or_create_consumer(const std::string& id, Moment moment);
    void replay_consumer(const GroupRecord& record, Moment moment);
    template <class Kind, class Epoch, class Record, class KindSettings>
    void replay_modern(const Record& any, const KindSettings* settings, Moment moment);
    // `type` is that of the request, such as "streams".
    Error no_such_group(const std::string& id, std::string_view type) const;
    // Handles the heartbeat with which the first member of the consumer protocol joins, and makes
    // the group a consumer group. Members that `consumer` already has are classic ones.
    Duration begin_consumer(std::unique_ptr<ConsumerGroup> consumer,
                            const wire::ConsumerGroupHeartbeatRequest& request,
                            const Caller& caller, Moment moment, Effects* effects);
    Duration upgrade(Group* group, const wire::ConsumerGroupHeartbeatRequest& request,
                     const Caller& caller, Moment moment, Effects* effects);
    // Makes a consumer group a classic one, because its last members of the consumer protocol are
    // `leaving` or were replaced by classic ones.
    void downgrade(const std::string& id, Group* group, const std::set<std::string>& leaving,
                   Moment moment, Effects* effects);
    void remove_group(const std::string& id, Effects* effects);
    void note_records(const std::string& id, std::size_t first, Effects* effects);

    const Settings* settings_;
    Prng random_;
    using Groups = std::map<std::string, std::unique_ptr<Group>>;
    Groups groups_;
    Groups::iterator recent_ = groups_.end();
    std::set<std::pair<Instant, std::string>> timers_;
    std::map<ProducerId, std::set<std::string>> transactions_;  // The groups of each transaction.
    Offset log_end_{0};
    std::uint64_t last_order_ = 0;  // The newest CommittedOffset::order.
    std::set<std::string> exempt_from_expiry_;
    std::shared_ptr<const metadata::ClusterImage> image_;
};

}  // namespace pabal::group
