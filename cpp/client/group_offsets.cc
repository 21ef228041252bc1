// The part of GroupMembership that commits and fetches the group's offsets.
#include <algorithm>
#include <map>
#include <type_traits>

#include "client/group_membership.h"
#include "client/offset_fetch.h"
#include "client/refusal.h"
#include "client/retry.h"
#include "wire/offset_commit.h"
#include "wire/renewal.h"

namespace pabal::client {
namespace {

// How often a commit is sent while the coordinator does not know its partition: for about a second.
constexpr int most_unknown = 7;
// Enough to find a coordinator that has moved, and to learn a new member epoch.
constexpr int most_renewal_attempts = 3;

bool is_unknown_topic(ErrorCode code) {
    return code == ErrorCode::unknown_topic_id || code == ErrorCode::unknown_topic_or_partition;
}

ErrorCode error_code_of(const Status& status) {
    return status.ok() ? ErrorCode::none : status.error().code;
}

}  // namespace

template <class Response, class Make, class Judge>
io::Task<Result<Response>> GroupMembership::call_coordinator(std::set<std::string> topics,
                                                             Make make, Judge judge,
                                                             Instant deadline, Use use,
                                                             BrokerId only) {
    Error last{ErrorCode::request_timed_out, "group " + options_.group_id + " has no coordinator"};
    // Offsets are committed and fetched by topic id.
    bool needs_metadata = std::any_of(topics.begin(), topics.end(), [&](const std::string& name) {
        return brokers_.topic(name) == nullptr || brokers_.topic(name)->error != ErrorCode::none;
    });
    // Once the cluster was replaced, the known ids may be the old one's, and older brokers take a
    // commit by the topic's name. Invariant: position-belongs-to-one-topic.
    std::uint64_t cluster_changes = brokers_.cluster_changes();
    needs_metadata |= cluster_changes > 0;
    bool was_unanswered = false;
    // The refusal of a retry says nothing about a commit that the coordinator may have stored.
    const auto with_doubt = [&](Error error) {
        constexpr bool is_commit = std::is_same_v<Response, wire::OffsetCommitResponse>;
        if (is_commit && was_unanswered && !is_unreachable(error.code))
            error.message += "; an earlier attempt got no answer, and may have succeeded";
        return error;
    };
    for (int attempt = 0; !stopping_; ++attempt) {
        if (attempt > 0) {
            if (use != Use::ordinary) break;
            const bool may_retry = co_await brokers_.wait_to_retry(attempt, deadline);
            if (!may_retry) break;
        }
        if (needs_metadata) {
            std::vector<std::string> names(topics.begin(), topics.end());
            auto refreshed = co_await brokers_.refresh(std::move(names), deadline);
            if (!refreshed.ok()) co_return with_doubt(refreshed.error());
        }
        if (only != no_broker) {
            if (attempt > 0 && !coordinator_) break;
            coordinator_ = only;
        }
        auto coordinator = co_await find_coordinator(deadline);
        if (!coordinator.ok()) {
            last = coordinator.error();
            if (!coordinator_is_unavailable(last.code)) break;
            continue;
        }
        const BrokerId broker = *coordinator;
        auto request = make();
        if (!request.ok()) co_return with_doubt(request.error());
        // Commits wait for a renewal, so its requests must not use up the time of the whole call.
        const Duration time_left =
            use == Use::ordinary ? deadline - clock_.now() : brokers_.request_time(deadline);
        const Instant answered_by = clock_.now() + time_left;
        interrupted_ = heartbeat_running_;
        auto channel = co_await brokers_.channel(broker, Purpose::control, answered_by);
        if (!channel.ok()) {
            last = channel.error();
            coordinator_.reset();
            if (!coordinator_is_unavailable(last.code)) break;
            continue;
        }
        if (cluster_changes != brokers_.cluster_changes()) {
            cluster_changes = brokers_.cluster_changes();
            needs_metadata = true;
            continue;
        }
        const std::shared_ptr<Channel> open = *channel;
        auto response = co_await open->call<Response>(std::move(*request), answered_by);
        if (use != Use::ordinary) {
            renewal_channel_ = open;
            renewal_may_arrive_ = !response.ok() && is_unreachable(response.error().code) &&
                                  !open->was_closed_by_broker();
        }
        if (!response.ok()) {
            was_unanswered = true;
            last = brokers_.unanswered(broker, response.error());
            coordinator_.reset();
            if (!coordinator_is_unavailable(last.code)) break;
            continue;
        }
        Verdict verdict = judge(*response);
        if (verdict.code == ErrorCode::none) co_return response;
        const bool moved = coordinator_is_unavailable(verdict.code);
        if (moved) coordinator_.reset();
        needs_metadata = is_unknown_topic(verdict.code);
        last = Error{verdict.code, std::move(verdict.message)};
        if (!moved && !verdict.should_retry) break;
        if (!needs_metadata) {
            const std::string subject = "group " + options_.group_id;
            last = brokers_.answered(broker, subject, last.code, last.message);
            brokers_.note(subject, last);
        }
    }
    co_return with_doubt(std::move(last));
}

Error GroupMembership::removed_from_group() const {
    return {ErrorCode::unknown_member_id,
            "cannot commit: the consumer was removed from group " + options_.group_id +
                ", and other members may have its partitions. Poll again to rejoin; if polls are "
                "far apart, raise max_poll_interval_ms"};
}

io::Task<Status> GroupMembership::commit(std::vector<CommittedPosition> positions,
                                         Duration timeout) {
    // Without a member id, an empty group would accept the commit.
    // Invariant: removed-member-commits-nothing.
    if (is_removed_) co_return removed_from_group();
    const Instant deadline = clock_.now() + timeout;
    io::Task<Status> task = send_commit(std::move(positions), loss_count_, deadline, Use::ordinary);
    io::Task<Status> queued = in_turn(std::move(task), deadline);
    co_return co_await queued;
}

io::Task<Status> GroupMembership::renew(std::vector<NamedPartition> partitions, bool restores,
                                        Duration timeout) {
    const Instant deadline = clock_.now() + timeout;
    return in_turn(send_renewal(std::move(partitions), restores, deadline), deadline);
}

io::Task<Status> GroupMembership::send_renewal(std::vector<NamedPartition> partitions,
                                               bool restores, Instant deadline) {
    const std::uint64_t loss_count = loss_count_;
    const bool is_member = subscribed_;
    Status status;
    for (int attempt = 0; attempt < most_renewal_attempts && clock_.now() < deadline; ++attempt) {
        if (is_removed_) co_return removed_from_group();
        std::vector<NamedPartition> requested = partitions;
        auto stored =
            co_await fetch_offsets(std::move(requested), deadline, Use::renewal, no_broker);
        if (stored.ok()) {
            std::vector<CommittedPosition> due = renewable(*stored, is_member, restores);
            auto sent = co_await commit_again(std::move(due), loss_count, deadline);
            status = std::move(sent);
        } else {
            status = stored.error();
        }
        const ErrorCode code = error_code_of(status);
        if (coordinator_is_unavailable(code) || code == ErrorCode::stale_member_epoch) continue;
        if (stored.ok()) remember(*stored);
        break;
    }
    co_return status;
}

// A request that times out may still reach the coordinator, after any later commit. That is
// harmless if the coordinator knows the mark of a renewal. Otherwise a member changes its id, so
// that the coordinator refuses the request. A consumer that is no member can only warn. A broker
// that has closed the connection, as in a restart, reads no further request from it.
// Invariant: renewal-undoes-no-commit.
io::Task<Status> GroupMembership::commit_again(std::vector<CommittedPosition> stored,
                                               std::uint64_t loss_count, Instant deadline) {
    const bool is_member = subscribed_;
    renewal_may_arrive_ = false;
    // The fetch of the stored offsets has just used the connection to the coordinator.
    const std::shared_ptr<Channel> plain_channel = plain_channel_.lock();
    if (!is_member || !plain_channel || plain_channel != renewal_channel_.lock()) {
        std::vector<CommittedPosition> copy = stored;
        auto marked = co_await send_commit(std::move(copy), loss_count, deadline, Use::renewal);
        if (!is_member && renewal_may_arrive_) {
            events().warn("a renewal of the offsets of group " + group_id_ +
                          " got no answer; unless the brokers run pabal 0.5 or newer, it can undo "
                          "a later commit if it still arrives");
        }
        if (!is_member || error_code_of(marked) != ErrorCode::unknown_member_id) co_return marked;
    }
    const std::weak_ptr<Channel> refusing = renewal_channel_;
    auto plain = co_await send_commit(std::move(stored), loss_count, deadline, Use::plain_renewal);
    if (plain.ok()) plain_channel_ = refusing;
    if (subscribed_ && renewal_may_arrive_) {
        events().warn("a renewal of the offsets of group " + group_id_ +
                      " got no answer; the consumer joins again as a new member, so that the "
                      "renewal cannot undo a later commit, and records may be repeated");
        rejoin_as_new_member();
    }
    co_return plain;
}

// Kafka has no conditional commit. A member's partitions are its own, but any client may commit
// for a group without members, so an offset that has just changed there is left to its writer.
std::vector<CommittedPosition> GroupMembership::renewable(
    const std::vector<CommittedPosition>& stored, bool is_member, bool restores) {
    std::vector<CommittedPosition> due;
    const FetchedRecords::Lock lock = records_.lock();
    for (const CommittedPosition& current : stored) {
        const Assigned* assigned = records_.find(lock, current.partition);
        if (is_member && (assigned == nullptr || !subscribed_)) continue;
        const std::int64_t position = assigned == nullptr ? -1 : assigned->position;
        const CommittedPosition& last = last_stored_[current.partition];
        if (current.offset < 0) {
            if (restores && position >= 0 && position == last.offset) due.push_back(last);
        } else if (is_member || current.offset == last.offset || current.offset == position) {
            due.push_back(current);
        }
    }
    return due;
}

void GroupMembership::remember(const std::vector<CommittedPosition>& stored) {
    for (const CommittedPosition& position : stored) {
        if (position.offset >= 0) last_stored_[position.partition] = position;
    }
}

io::Task<Status> GroupMembership::in_turn(io::Task<Status> task, Instant deadline) {
    // A retry of an earlier commit must not overwrite this one.
    const std::uint64_t number = ++last_commit_;
    commits_.insert(number);
    while (*commits_.begin() != number && clock_.now() < deadline) {
        co_await commit_ended_.wait(&clock_, deadline);
    }
    Status status;
    if (*commits_.begin() == number) {
        auto sent = co_await task;
        status = std::move(sent);
    } else {
        status = refusal(ErrorCode::request_timed_out,
                         brokers_.explain("an earlier commit has not ended yet"));
    }
    commits_.erase(number);
    commit_ended_.notify_all();
    co_return status;
}

io::Task<Status> GroupMembership::send_commit(std::vector<CommittedPosition> positions,
                                              std::uint64_t loss_count, Instant deadline, Use use) {
    if (positions.empty()) co_return Status();
    std::set<std::string> topics;
    for (const auto& position : positions) topics.insert(position.partition.topic);
    std::sort(positions.begin(), positions.end(),
              [](const auto& a, const auto& b) { return a.partition < b.partition; });
    std::map<TopicId, std::string> names;
    const auto make = [&]() -> Result<wire::OffsetCommitRequest> {
        if (loss_count != loss_count_) return removed_from_group();
        wire::OffsetCommitRequest request;
        request.group_id = options_.group_id;
        if (epoch_ > 0) {
            request.member_id = member_id_;
            request.generation_id_or_member_epoch = epoch_;
            request.group_instance_id = options_.instance_id;
        }
        if (use == Use::renewal) {
            request.member_id.insert(0, wire::renewal_prefix);
            request.group_instance_id.reset();  // Kafka would report a fenced instance.
        }
        for (const auto& position : positions) {
            // Invariant: position-belongs-to-one-topic.
            const bool has_id = position.topic_id != TopicId();
            if (has_id && brokers_.is_gone(position.partition.topic, position.topic_id)) continue;
            if (request.topics.empty() || request.topics.back().name != position.partition.topic) {
                auto& topic = request.topics.emplace_back();
                topic.name = position.partition.topic;
                topic.topic_id = brokers_.topic_id(topic.name);
                names[topic.topic_id] = topic.name;
            }
            auto& one = request.topics.back().partitions.emplace_back();
            one.partition_index = position.partition.partition;
            one.committed_offset = Offset(position.offset);
            one.committed_leader_epoch = LeaderEpoch(position.leader_epoch);
            one.committed_metadata = position.metadata;
        }
        return request;
    };
    int unknown_count = 0;
    const auto judge = [&](const wire::OffsetCommitResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                const ErrorCode code = partition.error_code;
                if (code == ErrorCode::none) continue;
                const NamedPartition name{topic.name.empty() ? names[topic.topic_id] : topic.name,
                                          partition.partition_index};
                // The metadata of the client or of the coordinator may be out of date.
                const bool may_exist = is_unknown_topic(code) && ++unknown_count < most_unknown;
                return Verdict{code,
                               "cannot commit " + text(name) + " for group " + options_.group_id +
                                   ": " +
                                   refusal_text(code, "READ",
                                                code == ErrorCode::topic_authorization_failed
                                                    ? "partitions of the commit"
                                                    : options_.group_id),
                               may_exist || code == ErrorCode::stale_member_epoch};
            }
        }
        return Verdict();
    };
    auto response = co_await call_coordinator<wire::OffsetCommitResponse>(std::move(topics), make,
                                                                          judge, deadline, use);
    if (!response.ok()) co_return response.error();
    remember(positions);
    co_return Status();
}

io::Task<Result<std::vector<CommittedPosition>>> GroupMembership::committed(
    std::vector<NamedPartition> partitions, Duration timeout, BrokerId from) {
    const Instant deadline = clock_.now() + timeout;
    auto stored = co_await fetch_offsets(std::move(partitions), deadline, Use::ordinary, from);
    if (stored.ok()) remember(*stored);
    co_return stored;
}

// For a renewal, a partition with an error is left out, such as one of an open transaction.
io::Task<Result<std::vector<CommittedPosition>>> GroupMembership::fetch_offsets(
    std::vector<NamedPartition> partitions, Instant deadline, Use use, BrokerId from) {
    std::sort(partitions.begin(), partitions.end());
    std::set<std::string> topics;
    for (const auto& partition : partitions) topics.insert(partition.topic);
    std::map<TopicId, std::string> names;
    const auto make = [&]() -> Result<OffsetFetch> {
        OffsetFetch request;
        request.group = options_.group_id;
        request.require_stable = options_.require_stable || use == Use::renewal;
        auto& requested_topics = request.requested_topics.emplace();
        for (const auto& partition : partitions) {
            if (brokers_.is_gone(partition.topic, TopicId())) continue;
            if (requested_topics.empty() || requested_topics.back().name != partition.topic) {
                auto& topic = requested_topics.emplace_back();
                topic.name = partition.topic;
                topic.topic_id = brokers_.topic_id(topic.name);
                names[topic.topic_id] = topic.name;
            }
            requested_topics.back().partition_indexes.push_back(partition.partition);
        }
        return request;
    };
    std::map<NamedPartition, CommittedPosition> found;
    const auto judge = [&](const wire::OffsetFetchResponse& response) {
        found.clear();
        Verdict verdict;
        verdict.code = response.error_code;
        const auto take = [&](const std::string& name, TopicId id, const auto& partition) {
            if (partition.error_code != ErrorCode::none && use == Use::renewal) return;
            if (partition.error_code != ErrorCode::none) verdict.code = partition.error_code;
            const NamedPartition key{name, partition.partition_index};
            found[key] = {key, partition.committed_offset.value(),
                          partition.committed_leader_epoch.value(), partition.metadata.value_or(""),
                          id};
        };
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions)
                take(topic.name, brokers_.topic_id(topic.name), partition);
        }
        for (const auto& group : response.groups) {
            if (group.error_code != ErrorCode::none) verdict.code = group.error_code;
            for (const auto& topic : group.topics) {
                const bool by_id = topic.name.empty();
                const std::string name = by_id ? names[topic.topic_id] : topic.name;
                const TopicId id = by_id ? topic.topic_id : brokers_.topic_id(name);
                for (const auto& partition : topic.partitions) take(name, id, partition);
            }
        }
        verdict.message = "cannot fetch the committed offsets of group " + options_.group_id +
                          ": " +
                          refusal_text(verdict.code, "DESCRIBE",
                                       verdict.code == ErrorCode::topic_authorization_failed
                                           ? "partitions of the request"
                                           : options_.group_id);
        verdict.should_retry = verdict.code == ErrorCode::unknown_topic_id ||
                               verdict.code == ErrorCode::unstable_offset_commit ||
                               verdict.code == ErrorCode::stale_member_epoch;
        return verdict;
    };
    auto response = co_await call_coordinator<wire::OffsetFetchResponse>(
        std::move(topics), make, judge, deadline, use, from);
    if (!response.ok()) co_return response.error();
    std::vector<CommittedPosition> positions;
    for (const auto& partition : partitions) {
        const auto at = found.find(partition);
        if (at == found.end() && use == Use::renewal) continue;
        positions.push_back(at == found.end() ? CommittedPosition{partition} : at->second);
    }
    co_return positions;
}

}  // namespace pabal::client
