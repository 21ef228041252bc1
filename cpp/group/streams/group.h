// One streams group (KIP-1071). Its members share a topology. Once all topics of the topology
// exist, the coordinator computes a target assignment of tasks, to which the members move as those
// of a ConsumerGroup do. Owned by the shard of its __consumer_offsets partition. Pure: it takes
// requests, the time and the cluster metadata, and returns records and responses.
//
// An active task has one owner at a time. A process has at most one copy of a task, because its
// threads share the task's directory. Heartbeats are answered at once, and the next heartbeat after
// a change computes the new target assignment.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "group/effects.h"
#include "group/heartbeat.h"
#include "group/settings.h"
#include "group/streams/member.h"
#include "group/streams/topology.h"
#include "wire/records/streams_group_metadata_value.h"
#include "wire/records/streams_group_target_assignment_metadata_value.h"
#include "wire/streams_group_describe.h"
#include "wire/streams_group_heartbeat.h"
#include "wire/streams_group_topology_description_update.h"

namespace pabal::group {

struct StreamsEpoch;
struct StreamsTopology;
struct StreamsMemberMetadata;
struct StreamsTargetEpoch;
struct StreamsTarget;
struct StreamsCurrent;

// The result of a heartbeat.
struct StreamsReply {
    wire::StreamsGroupHeartbeatResponse response;
    std::vector<Topology::TopicInfo> missing_topics;  // For the caller to create.
};

// Checks the fields of a heartbeat. Errors: INVALID_REQUEST, STREAMS_INVALID_TOPOLOGY.
Status check_streams_heartbeat(const wire::StreamsGroupHeartbeatRequest& request);

class StreamsGroup {
public:
    using Request = wire::StreamsGroupHeartbeatRequest;
    using Described = wire::StreamsGroupDescribeResponse::DescribedGroup;

    // `settings` must outlive the group.
    StreamsGroup(std::string id, const StreamsSettings* settings);

    bool is_empty() const { return members_.empty(); }
    bool has_member(const std::string& id) const { return members_.contains(id); }
    std::string_view state() const;  // Kafka's name, for example "NotReady".
    // Returns whether the group has members that read the topic.
    bool subscribes(const std::string& topic) const;
    // An estimate for a group without members.
    std::size_t memory_bytes() const;

    // Handles a heartbeat that has passed `check_streams_heartbeat`. An error changes nothing.
    Result<StreamsReply> heartbeat(const Request& request, int version, const Caller& caller,
                                   const metadata::ClusterImage& image, Moment moment,
                                   Effects* effects);
    // Must be called after topics were created, deleted or extended.
    void metadata_changed() { layout_.reset(); }
    // Keeps the processors of the topology for `describe`, in memory and while there are members
    // (KIP-1331). Errors: UNKNOWN_MEMBER_ID, and INVALID_REQUEST for another topology epoch.
    Status set_description(const wire::StreamsGroupTopologyDescriptionUpdateRequest& request);
    Described describe(const metadata::ClusterImage& image, bool with_description) const;

    // As in ConsumerGroup.
    ErrorCode check_fetch(const std::optional<std::string>& member, std::int32_t epoch) const;
    ErrorCode check_commit(const std::string& member, std::int32_t epoch, int version,
                           bool* older_epoch) const;
    ErrorCode check_partition_commit(const std::string& member, std::int32_t epoch,
                                     const std::string& topic, PartitionIndex partition) const;

    // --- the log

    // Apply records while the log is loaded. A record without a value is a tombstone.
    void replay(const StreamsEpoch& record, Moment moment);
    void replay(const StreamsTopology& record, Moment moment);
    void replay(const StreamsMemberMetadata& record, Moment moment);
    void replay(const StreamsTargetEpoch& record, Moment moment);
    void replay(const StreamsTarget& record, Moment moment);
    void replay(const StreamsCurrent& record, Moment moment);
    // Appends tombstones for all records of the group, which has no members.
    void write_tombstones(Effects* effects) const;
    // Appends the fewest records that restore the group.
    void snapshot(Effects* effects) const;

    // --- time

    Instant deadline() const;
    // Removes the members whose session has ended, or that did not revoke tasks in time.
    void elapsed(Moment moment, Effects* effects);

private:
    using Member = StreamsMember;
    using Members = std::map<std::string, Member>;
    // The settings of this group, or else of the broker.
    struct Config {
        std::int32_t heartbeat_interval_ms;
        std::int32_t session_timeout_ms;
        std::int32_t initial_delay_ms;
        std::int32_t standby_count;
        std::vector<std::string> rack_tags;
    };

    Config read_config(const metadata::ClusterImage& image) const;
    Members::const_iterator find_instance(const std::string& instance) const;
    Status check_member(const Request& request, const std::optional<Tasks>& owned) const;
    Status check_owned(const Tasks& owned) const;
    Status accept_topology(const Request::Topology& sent, Effects* effects);
    void set_topology(Topology topology);
    // Adds the member unless it exists. A static member takes the place of its predecessor.
    Member* join(const Request& request, Effects* effects);
    // Returns whether the change starts a new group epoch.
    bool update(Member* member, const Request& request, const Caller& caller, Effects* effects);
    void leave(const Request& request, Effects* effects);
    void remove_member(const std::string& id, Effects* effects);
    // Starts a new group epoch if a member has `changed`, or topics or settings have.
    void refresh_epoch(bool changed, const Config& config, Effects* effects);
    void compute_target(const Config& config, Moment moment, Effects* effects);

    void reconcile(Member* member, const std::optional<Tasks>& owned) const;
    bool must_wait(const Member& member, const TaskId& task, TaskRole role) const;
    std::vector<StreamsStatus> statuses(const Member& member, const Config& config, int version,
                                        Moment moment) const;
    std::vector<wire::StreamsGroupHeartbeatResponse::EndpointToPartitions> endpoints() const;

    // Returns the member of a record, which it creates if necessary.
    Member* loaded_member(const std::string& id, Moment moment);
    void write_epoch(Effects* effects) const;
    void write_target_epoch(Effects* effects) const;
    void write_metadata(const std::string& member, Effects* effects) const;
    void write_target(const std::string& member, Effects* effects) const;
    void write_current(const std::string& member, Effects* effects) const;
    void write_removal(const std::string& member, Effects* effects) const;

    std::string id_;
    const StreamsSettings* settings_;
    wire::StreamsGroupMetadataValue epochs_;
    wire::StreamsGroupTargetAssignmentMetadataValue target_;
    std::optional<Topology> topology_;  // Set by the first member.
    Members members_;

    // The rest is not in the log.
    std::multimap<std::string, std::string> readers_;  // Input topic → subtopology.
    std::optional<TaskLayout> layout_;                 // Missing if it is outdated.
    Instant assign_from_;                              // The end of the initial rebalance delay.
    std::int32_t endpoint_epoch_ = 0;  // Increases when the result of `endpoints` changes.
    std::optional<std::string> shutdown_requester_;
    std::optional<wire::StreamsGroupDescribeResponse::TopologyDescription> description_;
};

}  // namespace pabal::group
