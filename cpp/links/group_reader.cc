#include "links/group_reader.h"

#include <algorithm>
#include <vector>

#include "links/share_calls.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/describe_share_group_offsets.h"
#include "wire/list_groups.h"
#include "wire/offset_fetch.h"

namespace pabal::links {
namespace {

using client::NamedPartition;
using Ends = std::map<NamedPartition, Result<Offset>>;
using GroupIds = std::vector<std::string>;

// Keeps the first error.
void fail(Status* outcome, const Error& error) {
    if (outcome->ok()) *outcome = error;
}

// Removes and returns the ids for one request.
GroupIds take_ids(GroupIds* ids, std::size_t most) {
    const auto first = ids->end() - static_cast<std::ptrdiff_t>(std::min(most, ids->size()));
    GroupIds taken(first, ids->end());
    ids->erase(first, ids->end());
    return taken;
}

// Fills in groups from the answers of their coordinators.
class GroupReading {
public:
    GroupReading(ClusterReader* reader, const SeenCluster* cluster,
                 const std::set<std::string>* topics, SeenGroups* seen)
        : reader_(reader), topics_(topics), groups_(&seen->groups) {
        for (const auto& [name, topic] : cluster->topics) names_.emplace(topic.id, name);
    }

    io::Task<void> fetch_offsets(BrokerId broker, GroupIds ids) {
        const Duration timeout = ClusterReader::timeout;
        auto channel = co_await reader_->brokers.channel(broker, client::Purpose::control);
        if (!channel.ok()) co_return fail_all(ids, channel.error());
        // Before Kafka 3.0, each group needs a request.
        const bool takes_many = serves(**channel, wire::ApiKey::offset_fetch, 8);
        while (!ids.empty()) {
            const GroupIds asked = take_ids(&ids, takes_many ? ClusterReader::most_in_request : 1);
            wire::OffsetFetchRequest request;
            request.require_stable = true;
            if (takes_many) {
                for (const std::string& id : asked) request.groups.emplace_back().group_id = id;
            } else {
                request.group_id = asked.front();
                request.topics.reset();
            }
            auto response = co_await reader_->brokers.call<wire::OffsetFetchResponse>(
                broker, std::move(request), timeout);
            if (!response.ok()) {
                fail_all(asked, response.error());
                co_return fail_all(ids, response.error());
            }
            if (!takes_many) add_offsets(asked.front(), *response);
            for (const auto& group : response->groups) add_offsets(group.group_id, group);
        }
    }

    io::Task<void> fetch_start_offsets(BrokerId broker, GroupIds ids) {
        const Duration timeout = ClusterReader::timeout;
        while (!ids.empty()) {
            const GroupIds asked = take_ids(&ids, ClusterReader::most_in_request);
            wire::DescribeShareGroupOffsetsRequest request;
            for (const std::string& id : asked) request.groups.push_back({id, std::nullopt});
            auto response = co_await reader_->brokers.call<wire::DescribeShareGroupOffsetsResponse>(
                broker, std::move(request), timeout);
            if (!response.ok()) {
                fail_all(asked, response.error());
                co_return fail_all(ids, response.error());
            }
            for (const auto& group : response->groups) add_start_offsets(group);
        }
    }

private:
    void fail_all(const GroupIds& ids, const Error& error) {
        for (const std::string& id : ids) fail(&groups_->at(id).outcome, error);
    }

    // Returns the group to which an answer with this code adds something.
    SeenGroup* answered(const std::string& id, ErrorCode code) {
        const auto found = groups_->find(id);
        // The group was deleted since it was listed.
        if (found == groups_->end() || code == ErrorCode::group_id_not_found) return nullptr;
        if (code == ErrorCode::none) return &found->second;
        fail(&found->second.outcome, refusal(code, "DESCRIBE", id));
        return nullptr;
    }

    bool is_wanted(const std::string& topic, SeenGroup* group) const {
        if (topics_->contains(topic)) return true;
        group->reads_other_topics = true;
        return false;
    }

    // Takes either form of the response.
    template <class Answer>
    void add_offsets(const std::string& id, const Answer& answer) {
        SeenGroup* group = answered(id, answer.error_code);
        if (!group) return;
        for (const auto& topic : answer.topics) {
            std::string name = topic.name;
            if constexpr (requires { topic.topic_id; }) {
                if (name.empty() && names_.contains(topic.topic_id))
                    name = names_.at(topic.topic_id);
            }
            if (!is_wanted(name, group)) continue;
            for (const auto& each : topic.partitions) {
                const bool is_unstable = each.error_code == ErrorCode::unstable_offset_commit;
                if (each.committed_offset < Offset(0) && !is_unstable) continue;
                group->offsets[{name, each.partition_index}] = {
                    each.committed_offset, each.committed_leader_epoch, each.metadata.value_or("")};
            }
        }
    }

    void add_start_offsets(
        const wire::DescribeShareGroupOffsetsResponse::DescribeShareGroupOffsetsResponseGroup&
            answer) {
        SeenGroup* group = answered(answer.group_id, answer.error_code);
        if (!group) return;
        for (const auto& topic : answer.topics) {
            if (!is_wanted(topic.topic_name, group)) continue;
            for (const auto& each : topic.partitions) {
                if (each.error_code != ErrorCode::none) {
                    fail(&group->outcome, refusal(each.error_code, "DESCRIBE", topic.topic_name));
                    continue;
                }
                group->queues[{topic.topic_name, each.partition_index}] = {
                    {-1, each.leader_epoch, std::max(each.start_offset, share::no_start_offset)},
                    each.lag};
            }
        }
    }

    ClusterReader* reader_;
    const std::set<std::string>* topics_;
    std::map<std::string, SeenGroup>* groups_;
    std::map<TopicId, std::string> names_;
};

// Returns whether the partition may have jobs after the group's start offset.
bool has_jobs(const NamedPartition& name, const SeenQueue& queue, const Ends& ends) {
    if (queue.state.start == share::no_start_offset) return false;
    const auto end = ends.find(name);
    return end == ends.end() || !end->second.ok() || queue.state.start < *end->second;
}

// Returns an error if the cluster does not give the states, however often it is asked.
io::Task<Status> read_states_of(ClusterReader* reader, const SeenCluster* cluster, std::string id,
                                SeenGroup* group, const Ends* ends) {
    std::vector<NamedPartition> names;
    std::vector<share::StateCall> calls;
    for (const auto& [name, queue] : group->queues) {
        const auto topic = cluster->topics.find(name.topic);
        if (topic == cluster->topics.end() || !has_jobs(name, queue, *ends)) continue;
        names.push_back(name);
        // Kafka refuses a negative leader epoch. The stored one fences no leader.
        calls.push_back({share::StateCall::Kind::read,
                         {id, {topic->second.id, name.partition}},
                         {.leader_epoch = std::max(queue.state.leader_epoch, LeaderEpoch(0))}});
    }
    co_await call_share_coordinators(reader, &calls);
    for (const share::StateCall& call : calls) {
        if (!call.outcome.ok() && !client::may_succeed_later(call.outcome.error().code))
            co_return call.outcome;
    }
    for (std::size_t i = 0; i < calls.size(); ++i) {
        if (calls[i].outcome.ok()) {
            group->queues.at(names[i]).state = std::move(calls[i].state);
        } else {
            fail(&group->outcome, calls[i].outcome.error());
            group->queues.erase(names[i]);
        }
    }
    co_return Status();
}

// Without the states, the lag still tells when all jobs are finished. Kafka's start offset does
// not, because it trails. `ends` must be older than the lags, or a new job would count as finished.
void use_lags(const Ends& ends, SeenGroup* group) {
    bool is_finished = true;
    for (auto& [name, queue] : group->queues) {
        if (!has_jobs(name, queue, ends)) continue;
        const auto end = ends.find(name);
        const bool is_known = queue.lag >= 0 && end != ends.end() && end->second.ok();
        if (is_known && queue.lag == 0) {
            queue.state.start = *end->second;
            continue;
        }
        is_finished = false;
        if (!is_known) continue;
        group->unknown_finished_count +=
            std::max<std::int64_t>(*end->second - queue.state.start - queue.lag, 0);
    }
    if (is_finished) group->why_only_starts.clear();
}

}  // namespace

io::Task<SeenGroups> read_groups(ClusterReader* reader, const SeenCluster* cluster,
                                 const metadata::TopicPattern* pattern,
                                 const std::set<std::string>* topics) {
    SeenGroups seen;
    const auto stored = cluster->topics.find(std::string(runtime::group_topic));
    const auto is_leaderless = [](const auto& each) { return each.leader == no_broker; };
    if (stored != cluster->topics.end() &&
        std::ranges::any_of(stored->second.partitions, is_leaderless))
        seen.listing =
            Error{ErrorCode::coordinator_not_available, "some groups have no coordinator"};

    GroupReading reading(reader, cluster, topics, &seen);
    const Duration timeout = ClusterReader::timeout;
    for (const auto& entry : cluster->brokers) {
        const BrokerId broker = entry.first;
        wire::ListGroupsRequest request;
        auto listed = co_await reader->brokers.call<wire::ListGroupsResponse>(
            broker, std::move(request), timeout);
        if (!listed.ok()) {
            fail(&seen.listing, listed.error());
            continue;
        }
        if (listed->error_code != ErrorCode::none)
            fail(&seen.listing, refusal(listed->error_code, "DESCRIBE", "the list of groups"));
        GroupIds ids, share_ids;
        for (const auto& each : listed->groups) {
            if (!pattern->matches(each.group_id)) continue;
            SeenGroup& group = seen.groups[each.group_id];
            group = {each.group_type, broker, each.group_state != "Empty"};
            (group.is_share_group() ? share_ids : ids).push_back(each.group_id);
        }
        co_await reading.fetch_offsets(broker, std::move(ids));
        co_await reading.fetch_start_offsets(broker, std::move(share_ids));
    }
    co_return seen;
}

io::Task<void> read_queue_states(ClusterReader* reader, const SeenCluster* cluster,
                                 const std::set<std::string>* topics, SeenGroups* seen,
                                 Status* allowed) {
    std::set<NamedPartition> names;
    for (const auto& [id, group] : seen->groups) {
        for (const auto& [name, queue] : group.queues) names.insert(name);
    }
    if (names.empty()) co_return;
    std::vector<NamedPartition> partitions(names.begin(), names.end());
    const Ends ends = co_await reader->ends(cluster, std::move(partitions));

    std::map<BrokerId, GroupIds> refused;
    for (auto& entry : seen->groups) {
        if (entry.second.queues.empty()) continue;
        Status given = *allowed;
        if (given.ok()) {
            std::string id = entry.first;
            given = co_await read_states_of(reader, cluster, std::move(id), &entry.second, &ends);
        }
        if (given.ok()) continue;
        if (given.error().code == ErrorCode::cluster_authorization_failed) *allowed = given;
        entry.second.why_only_starts = given.error().message;
        entry.second.queues.clear();
        refused[entry.second.coordinator].push_back(entry.first);
    }
    if (refused.empty()) co_return;
    GroupReading reading(reader, cluster, topics, seen);
    for (const auto& entry : refused) {
        GroupIds ids = entry.second;
        co_await reading.fetch_start_offsets(entry.first, std::move(ids));
        for (const std::string& id : entry.second) use_lags(ends, &seen->groups.at(id));
    }
}

}  // namespace pabal::links
