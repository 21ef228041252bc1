// One share group (KIP-932): its members, and the partitions for which the share coordinators hold
// its state. Several members may have one partition and nothing is revoked, so a member takes its
// target assignment at once. A partition is assigned only after its state is initialized. Owned by
// the shard of its __consumer_offsets partition. Pure: it takes requests, the time and the cluster
// metadata, and returns records, responses and chores.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "group/consumer/assignment.h"
#include "group/consumer/last_heartbeat.h"
#include "group/effects.h"
#include "group/group_record.h"
#include "group/heartbeat.h"
#include "group/settings.h"
#include "wire/share_group_describe.h"
#include "wire/share_group_heartbeat.h"

namespace pabal::group {

inline constexpr std::string_view share_group_type = "share";

// These check fields of requests. Error: INVALID_REQUEST.
Status check_share_member_id(std::string_view member);
Status check_share_heartbeat(const wire::ShareGroupHeartbeatRequest& request);

// What the share coordinators have to do for a group. Deletions come first.
struct ShareChores {
    std::set<TopicId> to_delete;
    Assignment to_initialize;
    std::set<TopicId> known_topics;  // Other partitions of these are initialized.
    std::int32_t state_epoch = 0;

    bool empty() const { return to_delete.empty() && to_initialize.empty(); }
};

class ShareGroup {
public:
    using Request = wire::ShareGroupHeartbeatRequest;
    using Response = wire::ShareGroupHeartbeatResponse;
    using Described = wire::ShareGroupDescribeResponse::DescribedGroup;
    using Image = metadata::ClusterImage;

    // `settings` must outlive the group.
    ShareGroup(std::string id, const ShareSettings* settings, std::int32_t epoch = 0);

    bool is_empty() const { return members_.empty(); }
    std::string_view state() const { return is_empty() ? "Empty" : "Stable"; }
    // An estimate for a group without members.
    std::size_t memory_bytes() const;
    Described describe(const Image& image) const;

    // --- members

    // Handles a heartbeat that has passed `check_share_heartbeat`. An error changes nothing.
    // Responds, or returns how long the response may wait for news; the caller then ends the wait
    // with `end_heartbeat_delay`.
    Result<Duration> heartbeat(const Request& request, const Caller& caller, const Image& image,
                               Moment moment, Effects* effects);
    Response end_heartbeat_delay(const Request& request, CallId call);
    static void refuse(CallId call, const Error& error, Effects* effects);
    // Must be called after topics were created, deleted or extended.
    void metadata_changed(const Image& image, Moment moment, Effects* effects);
    // As in ConsumerGroup.
    std::optional<Duration> time_to_reconnect(const LastHeartbeat& last, const Image& image) const;
    void end_session(const std::string& member, Moment moment);
    Instant deadline() const;
    void elapsed(const Image& image, Moment moment, Effects* effects);
    void abandon(ErrorCode error, Effects* effects);

    // --- the state at the share coordinators

    const Assignment& initialized() const { return initialized_; }
    bool has_state() const { return !topic_names_.empty(); }
    ShareChores chores() const;
    void chores_done(const ShareChores& done, const Image& image, Moment moment, Effects* effects);
    // Starts a state epoch for new start offsets of these partitions. Error: NON_EMPTY_GROUP.
    Status begin_reset(const Assignment& partitions, const Image& image, Moment moment,
                       Effects* effects);
    // Makes it a chore to delete the state of these topics, or of all. Error: NON_EMPTY_GROUP.
    Status begin_deletion(const std::optional<std::set<TopicId>>& topics, Effects* effects);

    // --- the log

    // Apply records while the log is loaded. A record without a value is a tombstone.
    void replay(const ShareEpoch& record, Moment moment);
    void replay(const ShareMemberMetadata& record, Moment moment);
    void replay(const ShareTargetEpoch& record, Moment moment);
    void replay(const ShareTarget& record, Moment moment);
    void replay(const ShareCurrent& record, Moment moment);
    void replay(const SharePartitions& record, Moment moment);
    // Appends tombstones for all records of the group, which has no members.
    void write_tombstones(Effects* effects) const;
    // Appends the fewest records that restore the group.
    void snapshot(Effects* effects) const;

private:
    struct Member {
        wire::ShareGroupMemberMetadataValue metadata;
        Assignment target;
        Assignment assigned;
        std::int32_t epoch = join_epoch;
        std::int32_t previous_epoch = -1;

        // The rest is not in the log.
        Instant expires;
        Instant last_heartbeat;
        CallId delayed_heartbeat = 0;
    };

    void read_config(const Image& image);
    Status check_member(const Request& request) const;
    // Returns whether the member's subscription has changed.
    bool update(const Request& request, const Caller& caller, Member* member, Effects* effects);
    void remove_member(const std::string& id, Effects* effects);
    std::set<TopicId> subscribed_topics(const Image& image) const;
    // Starts a group epoch, with a new target assignment.
    void next_epoch(const Image& image, Moment moment, Effects* effects);
    void compute_target(const Image& image, Moment moment, Effects* effects);
    void reconcile(const std::string& id, Member* member, Effects* effects);
    Response response_for(const std::string& id, const Member& member, bool with_assignment) const;

    // These two return whether they have changed the group's partitions.
    bool want_state(const TopicPartition& partition, const Image& image);
    bool forget_deleted_topics(const Image& image);
    Status check_empty() const;

    // Returns the member of a record, which it creates if necessary.
    Member* loaded_member(const std::string& id, Moment moment);
    void write_epoch(Effects* effects) const;
    void write_target_epoch(Effects* effects) const;
    void write_target(const std::string& member, Effects* effects) const;
    void write_current(const std::string& member, Effects* effects) const;
    void write_partitions(Effects* effects) const;

    std::string id_;
    const ShareSettings* settings_;
    std::int32_t heartbeat_interval_ms_;
    std::int32_t session_timeout_ms_;
    wire::ShareGroupMetadataValue epochs_;
    wire::ShareGroupTargetAssignmentMetadataValue target_;
    std::map<std::string, Member> members_;

    Assignment initializing_;
    Assignment initialized_;
    std::set<TopicId> deleting_;
    std::map<TopicId, std::string> topic_names_;  // Of the topics in these three.
};

}  // namespace pabal::group
