// The coordinator of groups on this broker. Each partition of __consumer_offsets that it
// leads has a group::Shard (CoordinatedTopic), whose responses are sent once everything before them
// is committed. Owned by the node; lives on the shard.
//
// Errors of every call: NOT_COORDINATOR if another broker leads the group's partition,
// COORDINATOR_LOAD_IN_PROGRESS if loading it takes longer than a second, COORDINATOR_NOT_AVAILABLE
// if its records are not committed in time, UNKNOWN_SERVER_ERROR after a mistake of the machine.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <unordered_map>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "base/result.h"
#include "group/settings.h"
#include "group/shard.h"
#include "io/gate.h"
#include "io/ports.h"
#include "io/task.h"
#include "metadata/cluster_delta.h"
#include "runtime/coordinators/coordinated_topic.h"
#include "runtime/coordinators/expired_members.h"
#include "runtime/coordinators/offset_listing.h"
#include "runtime/coordinators/reconnect_timers.h"

namespace pabal::metadata {
class BrokerConfig;
}

namespace pabal::runtime {

inline constexpr std::string_view group_topic = "__consumer_offsets";

class GroupCoordinator {
public:
    // All arguments outlive this object.
    GroupCoordinator(io::Ports* ports, const metadata::BrokerConfig* config, Partitions* partitions,
                     const Logger* log);
    GroupCoordinator(const GroupCoordinator&) = delete;
    GroupCoordinator& operator=(const GroupCoordinator&) = delete;

    // After Partitions::apply of the same delta: loads partitions that this broker leads now, drops
    // others, and removes the offsets of deleted topics.
    void apply(const metadata::ClusterDelta& delta,
               std::shared_ptr<const metadata::ClusterImage> image);
    // Ends all waits with NOT_COORDINATOR; later calls get the same error. Ends when no task is
    // running.
    io::Task<void> stop();

    io::Task<wire::JoinGroupResponse> join(wire::JoinGroupRequest request, group::Joiner joiner);
    io::Task<wire::SyncGroupResponse> sync(wire::SyncGroupRequest request);
    // A delayed response: it waits until the group has changed. `*delayed` is then a gate that ends
    // the wait. Without `delayed`, responds at once.
    io::Task<wire::HeartbeatResponse> heartbeat(wire::HeartbeatRequest request, io::Gate** delayed);
    io::Task<wire::LeaveGroupResponse> leave(wire::LeaveGroupRequest request);
    // The request was validated. The response is delayed like that of a classic heartbeat.
    io::Task<wire::ConsumerGroupHeartbeatResponse> consumer_heartbeat(
        wire::ConsumerGroupHeartbeatRequest request, group::Caller caller, io::Gate** delayed);
    // A client is about to join a group or stay in it, or to leave it. See ExpiredMembers.
    void member_heard(const std::string& group, const std::string& member, bool is_joining,
                      const ExpiredMembers::Connection& connection);
    void member_left(const std::string& group, const ExpiredMembers::Connection& connection);
    // A client has closed the connection of this heartbeat. Removes the member unless it reconnects
    // in time (pabal.group.reconnect.timeout.ms).
    void connection_lost(const group::LastHeartbeat& last);
    io::Task<wire::ConsumerGroupDescribeResponse::DescribedGroup> describe_consumer(
        std::string group);
    // The request was validated.
    io::Task<Result<group::StreamsReply>> streams_heartbeat(
        wire::StreamsGroupHeartbeatRequest request, int version, group::Caller caller);
    io::Task<Status> set_topology_description(
        wire::StreamsGroupTopologyDescriptionUpdateRequest request);
    io::Task<Result<group::StreamsGroup::Described>> describe_streams(std::string group,
                                                                      bool with_description);
    // The request was validated. The response is delayed like that of a consumer group.
    io::Task<wire::ShareGroupHeartbeatResponse> share_heartbeat(
        wire::ShareGroupHeartbeatRequest request, group::Caller caller, io::Gate** delayed);
    // See group::Shard::use_share_group. Ends when everything up to its records is committed.
    io::Task<Status> use_share_group(std::string group, bool creates,
                                     group::Shard::UseShareGroup use);
    // `action` is called for each share group that has chores, in the midst of its changes.
    void on_share_chores(std::function<void(const std::string& group)> action) {
        has_chores_ = std::move(action);
    }
    // The topics of the request exist and have names and ids.
    io::Task<wire::OffsetCommitResponse> commit(wire::OffsetCommitRequest request, int version);
    // The offsets of one group, by topic name.
    io::Task<wire::OffsetFetchResponse::OffsetFetchResponseGroup> fetch(
        wire::OffsetFetchRequest::OffsetFetchRequestGroup request, bool require_stable);

    // A group's partition of __consumer_offsets, as a participant in a transaction.
    struct Participant {
        ErrorCode error = ErrorCode::none;
        PartitionIndex partition;
        bool open = false;          // The producer's transaction is open there.
        std::uint64_t markers = 0;  // CoordinatorLog::markers at that time.
    };
    io::Task<Participant> participant(std::string group, CoordinatorLog::Producer producer);
    // The topics of the request exist and have names and ids. `markers` is from the participant,
    // before its participation was verified. CONCURRENT_TRANSACTIONS if a transaction has ended
    // there since.
    io::Task<wire::TxnOffsetCommitResponse> commit_in_transaction(
        wire::TxnOffsetCommitRequest request, std::uint64_t markers);
    // Writes the marker. NOT_LEADER_OR_FOLLOWER if the partition is not loaded on this broker;
    // INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED.
    io::Task<ErrorCode> end_transaction(PartitionIndex partition, CoordinatorLog::Marker marker);

    io::Task<wire::OffsetDeleteResponse> delete_offsets(wire::OffsetDeleteRequest request);
    io::Task<wire::DescribeGroupsResponse::DescribedGroup> describe(std::string group);
    // The groups that this broker coordinates.
    io::Task<wire::ListGroupsResponse> list();
    // Adds their committed offsets in short turns, except those that are still being loaded. One
    // call runs at a time.
    io::Task<void> list_offsets(OffsetListing* listing, bool with_evicted);
    io::Task<ErrorCode> delete_group(std::string group);
    // See group::Shard::rebalance.
    io::Task<ErrorCode> rebalance(std::string group);

    const group::Settings& settings() const { return settings_; }
    std::size_t group_count() const { return topic_.id_count(); }
    std::uint64_t mistake_count() const { return topic_.mistake_count(); }
    // Returns how many streams groups with members are in each state.
    std::map<std::string_view, std::size_t> streams_group_counts() const;
    // The estimated memory of idle groups.
    std::size_t cached_bytes() const { return topic_.cached_bytes(); }

private:
    struct Active;
    struct Call;
    using ActivePointer = std::shared_ptr<Active>;

    ActivePointer find(std::string_view group) const;
    io::Task<Result<ActivePointer>> serving(std::string group);
    template <class Request, class Work, class Fail>
    auto ask(std::string group, Request request, Work work, Fail fail, bool always_writes = false)
        -> io::Task<std::invoke_result_t<Fail, const Request&, ErrorCode>>;

    // `beat` passes the heartbeat to the machine, and returns how long its response may wait.
    template <class Response, class Request, class Beat>
    io::Task<Response> delayed_heartbeat(Request request, group::Caller caller, Beat beat,
                                         bool at_once, io::Gate** delayed);
    void reconnect_timed_out(const group::LastHeartbeat& last);

    group::Moment moment() const;
    // Writes the records. Responses are sent once these are committed.
    void carry_out(Active* active, group::Effects effects);
    // The same, and waits until they are committed. With a producer, as part of its transaction.
    io::Task<ErrorCode> written(ActivePointer active, group::Effects effects,
                                CoordinatorLog::Producer producer = {});
    CoordinatorLog::Done answering(std::vector<group::Reply> replies);
    void announce_chores(const group::Effects& effects) const;
    void answer(std::vector<group::Reply>* replies, ErrorCode error);
    void end_calls(const std::string& group, ErrorCode error);

    io::Ports* ports_;
    group::Settings settings_;
    Prng random_;
    std::shared_ptr<const metadata::ClusterImage> image_;
    std::unordered_map<group::CallId, Call*> calls_;
    group::CallId last_call_ = 0;
    std::function<void(const std::string&)> has_chores_;
    ReconnectTimers reconnect_timers_;
    CoordinatedTopic topic_;
};

}  // namespace pabal::runtime
