// One group of the classic protocol (JoinGroup, SyncGroup, Heartbeat, LeaveGroup; KIP-62, 134, 229,
// 345, 394, 814): its members, its generation, and the requests that wait for a response. Owned by
// the shard of its __consumer_offsets partition. Pure: it takes requests and the time, and returns
// records and responses. Responses that have to wait are returned by later calls, in Effects.
//
//   Empty ──join──▶ PreparingRebalance ──all joined, or timeout──▶ CompletingRebalance
//     ▲               │          ▲  ▲                                │             │
//     └──all left─────┘          │  └──join, leave, session timeout──┘    leader's SyncGroup
//                                │                                                 ▼
//                                └────────join, leave, session timeout───────── Stable
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/error_code.h"
#include "base/prng.h"
#include "base/time.h"
#include "group/classic/migrating_member.h"
#include "group/effects.h"
#include "group/settings.h"
#include "wire/describe_groups.h"
#include "wire/leave_group.h"
#include "wire/records/group_metadata_value.h"

namespace pabal::group {

enum class GroupState : std::uint8_t {
    empty,                 // No members; committed offsets may remain.
    preparing_rebalance,   // Waits for members to join.
    completing_rebalance,  // Waits for the leader's assignment.
    stable,                // Members have the leader's assignment.
    dead,                  // Reported for groups that do not exist.
};
// Returns Kafka's name of the state, for example "PreparingRebalance".
std::string_view state_name(GroupState state);

// The client that sent a JoinGroup request, and what the version of the request supports.
struct Joiner {
    CallId call = 0;
    std::string client_id;
    std::string client_host;
    bool member_id_required = false;   // From version 4 on (KIP-394).
    bool may_skip_assignment = false;  // From version 9 on (KIP-814).
};

class ClassicGroup {
public:
    // `settings` must outlive the group.
    ClassicGroup(std::string id, const Settings* settings, Moment moment);
    // Restores the group from its newest record. The sessions of the members start again.
    ClassicGroup(std::string id, const Settings* settings, const wire::GroupMetadataValue& value,
                 Moment moment);
    // Creates a stable group from the classic members that remain in a consumer group (KIP-848).
    ClassicGroup(std::string id, const Settings* settings, std::int32_t generation,
                 std::vector<MigratingMember> members, Moment moment);

    const std::string& id() const { return id_; }
    GroupState state() const { return state_; }
    bool is_empty() const { return state_ == GroupState::empty; }
    std::int32_t generation() const { return generation_; }
    const std::optional<std::string>& protocol_type() const { return protocol_type_; }
    std::int64_t state_timestamp() const { return state_timestamp_; }
    std::size_t member_count() const { return members_.size(); }
    bool has_member(const std::string& id) const { return members_.contains(id); }
    bool is_consumer_group() const;
    // Returns whether a member subscribes to the topic. If the subscriptions of a consumer group
    // are unknown, this is true for every topic.
    bool subscribes(const std::string& topic) const;
    bool knows_subscriptions() const { return subscriptions_.has_value(); }
    // Returns the topics in the members' latest joins, even during a rebalance; nothing if unknown.
    std::optional<std::set<std::string>> subscribed_topics() const;

    void join(const wire::JoinGroupRequest& request, const Joiner& joiner, Moment moment,
              Prng* random, Effects* effects);
    void sync(const wire::SyncGroupRequest& request, CallId call, Moment moment, Effects* effects);
    ErrorCode heartbeat(const wire::HeartbeatRequest& request, Moment moment);
    // Delays the response to a successful heartbeat until the next rebalance. Returns the longest
    // delay, after which the caller responds itself; zero if it must respond at once. The caller
    // ignores responses to calls that it has already answered.
    Duration delay_heartbeat(const std::string& member, CallId call);
    // Returns the longest delay of a heartbeat response for this session timeout.
    static Duration longest_heartbeat_delay(std::int32_t session_timeout_ms);
    // Returns one response for each member of the request, in the same order.
    std::vector<wire::LeaveGroupResponse::MemberResponse> leave(
        const wire::LeaveGroupRequest& request, Moment moment, Effects* effects);
    // Checks whether the member may commit offsets now. Simple consumers have no member id and a
    // negative generation. A successful commit starts the member's session again, unless a producer
    // commits for the member, `in_transaction`.
    ErrorCode commit(const std::string& member, const std::optional<std::string>& instance,
                     std::int32_t generation, Moment moment, bool in_transaction = false);
    wire::DescribeGroupsResponse::DescribedGroup describe() const;

    // Returns when to call `elapsed` next. This may be earlier than necessary, never later.
    Instant deadline() const;
    void elapsed(Moment moment, Effects* effects);
    // Responds with `error` to all requests that wait.
    void abandon(ErrorCode error, Effects* effects);

    // Returns the value of the group's record.
    wire::GroupMetadataValue metadata() const;
    // Returns the members, for a consumer group that takes them over (KIP-848).
    std::vector<MigratingMember> migrating_members() const;
    // Starts a rebalance, for which all members have to join again.
    void rebalance(Moment moment, Effects* effects);

private:
    using Protocol = ClassicProtocol;
    struct Member {
        std::string id;
        std::optional<std::string> instance_id;
        std::string client_id;
        std::string client_host;
        std::int32_t rebalance_timeout_ms = 0;
        std::int32_t session_timeout_ms = 0;
        std::vector<Protocol> protocols;  // In the member's order of preference.
        Bytes assignment;
        // The requests of the member that wait for a response; 0 if there is none.
        CallId delayed_join = 0;
        CallId delayed_sync = 0;
        CallId delayed_heartbeat = 0;
        bool is_new = true;      // Has not been part of a generation yet.
        bool must_sync = false;  // Has not sent SyncGroup in this generation yet.
        Instant expires = Instant::never();

        const Bytes& metadata(std::string_view protocol) const;
        bool supports(std::string_view protocol) const;
        // A member sends no heartbeats while it waits for a response, so its session does not end
        // then (KIP-62). For a new member, `expires` is the end of new_member_join_timeout.
        bool can_expire() const { return is_new || (delayed_join == 0 && delayed_sync == 0); }
    };

    void join_as_new(const wire::JoinGroupRequest& request, const Joiner& joiner, Moment moment,
                     Prng* random, Effects* effects);
    void rejoin(const wire::JoinGroupRequest& request, const Joiner& joiner, Moment moment,
                Effects* effects);
    void replace_static_member(const wire::JoinGroupRequest& request, const Joiner& joiner,
                               const std::string& new_id, Moment moment, Effects* effects);
    void add_member(const wire::JoinGroupRequest& request, const Joiner& joiner,
                    const std::string& member_id, Moment moment, Effects* effects);
    void update_member(Member* member, const wire::JoinGroupRequest& request, const Joiner& joiner,
                       Effects* effects);
    bool has_room_for(const std::string& member_id) const;
    bool supports(const wire::JoinGroupRequest& request) const;
    ErrorCode validate(const std::string& member, const std::optional<std::string>& instance) const;

    void rebalance_or_complete(Moment moment, Effects* effects);
    void complete_if_all_joined(Moment moment, Effects* effects);
    void complete_join(Moment moment, Effects* effects);
    bool all_joined() const;
    bool elect_joined_leader();
    std::string select_protocol() const;
    void send_assignments(Moment moment, Effects* effects);
    void cancel_syncs(ErrorCode error, Moment moment, Effects* effects);
    // Starts or completes a rebalance after members left (`member_left`), or after member ids were
    // dropped from pending_join_members_.
    void members_changed(bool member_left, Moment moment, Effects* effects);
    // Responds with `error` to the requests of the member that wait.
    void remove_member(const std::string& member_id, ErrorCode error, Effects* effects);
    void transition(GroupState state, Moment moment);
    void begin_session(Member* member, Moment moment);
    Duration rebalance_timeout() const;
    void write(Effects* effects) const;

    void answer_join(Member* member, Effects* effects, bool with_members,
                     bool skip_assignment = false) const;
    wire::JoinGroupResponse generation_for(const Member& member, bool with_members) const;
    static void refuse_join(CallId call, const std::string& member_id, ErrorCode error,
                            Effects* effects);
    void answer_sync(CallId call, const Bytes& assignment, Effects* effects) const;
    static void refuse_sync(CallId call, ErrorCode error, Effects* effects);
    static void refuse_heartbeat(Member* member, ErrorCode error, Effects* effects);

    std::string id_;
    const Settings* settings_;
    GroupState state_ = GroupState::empty;
    std::int64_t state_timestamp_ = -1;
    std::int32_t generation_ = 0;
    std::optional<std::string> protocol_type_;
    std::optional<std::string> protocol_;
    std::optional<std::string> leader_;
    std::map<std::string, Member> members_;
    std::map<std::string, std::string> static_members_;  // Instance id → member id.
    // Member ids that were given to clients which have not joined with them yet (KIP-394), and when
    // each id expires.
    std::map<std::string, Instant> pending_join_members_;
    std::optional<std::set<std::string>> subscriptions_;

    Instant join_deadline_ = Instant::never();
    Instant sync_deadline_ = Instant::never();
    // During the initial rebalance delay, the group waits even if all members have joined.
    bool delaying_ = false;
    bool joined_in_delay_ = false;
    Duration delay_left_;
};

}  // namespace pabal::group
