#include "links/group_copy.h"

#include <optional>
#include <vector>

#include "base/probe.h"
#include "client/find_coordinator.h"
#include "links/group_reader.h"
#include "links/group_settings.h"
#include "links/queue_copy.h"
#include "metadata/links.h"
#include "wire/offset_commit.h"

namespace pabal::links {
namespace {

using client::NamedPartition;
using Kind = Finding::Kind;

const char* const has_members_here = "it has members here";
// The copy of a group has no members, so each of its offsets expires by the time of its commit.
constexpr Duration renewal_interval = Duration::seconds(120);

// Returns whether the offset at the source is to be committed here.
bool is_news(const GroupOffsets& here, const NamedPartition& name, const GroupOffset& there) {
    const auto stored = here.find(name);
    if (stored == here.end() || SABOTAGED("copied-offsets-go-backwards")) return true;
    return stored->second.offset < there.offset ||
           (stored->second.offset == there.offset && stored->second.metadata != there.metadata);
}

io::Task<Status> commit(ClusterReader* home, const SeenCluster* cluster, std::string group,
                        GroupOffsets offsets) {
    const Duration timeout = ClusterReader::timeout;
    std::string key = group;
    auto coordinator = co_await client::find_coordinator(
        &home->brokers, client::CoordinatorKind::group, std::move(key), timeout);
    if (!coordinator.ok()) co_return coordinator.error();
    wire::OffsetCommitRequest request;
    request.group_id = group;
    request.member_id = metadata::link_member_id;
    for (const auto& [name, each] : offsets) {
        if (request.topics.empty() || request.topics.back().name != name.topic)
            request.topics.push_back({name.topic, cluster->topics.at(name.topic).id, {}});
        request.topics.back().partitions.push_back(
            {name.partition, each.offset, each.epoch, each.metadata});
    }
    auto response = co_await home->brokers.call<wire::OffsetCommitResponse>(
        *coordinator, std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != ErrorCode::none)
                co_return refusal(partition.error_code, "READ", group);
        }
    }
    co_return Status();
}

// One round of copying.
class GroupRound {
public:
    GroupRound(GroupCopy copy, Findings* findings) : copy_(std::move(copy)), findings_(findings) {}

    io::Task<Status> run() {
        const SeenCluster* source = copy_.source_cluster;
        there_ = co_await read_groups(copy_.source, source, copy_.pattern, &copy_.topics);
        Status* allowed = &copy_.memory->may_read_states;
        co_await read_queue_states(copy_.source, source, &copy_.topics, &there_, allowed);
        std::erase_if(there_.groups, [this](const auto& entry) {
            const auto& [id, group] = entry;
            if (!group.outcome.ok()) note_unread(id, "the link cannot read it", group.outcome);
            return group.offsets.empty() && group.queues.empty();
        });
        if (there_.groups.empty()) co_return there_.listing;
        const Status read = co_await read_home();
        if (!read.ok()) co_return read;
        const Status described = co_await read_source_settings();
        const Instant now = copy_.ports->clock.policy_now();
        renews_ = now >= copy_.memory->next_renewal;
        if (renews_) copy_.memory->next_renewal = now + renewal_interval;

        for (const auto& entry : there_.groups) {
            const std::string* id = &entry.first;
            const SeenGroup* there = &entry.second;
            // Only for offsets does the coordinator check by itself that nothing is taken back.
            const bool is_known = here_.listing.ok() || here_.groups.contains(*id);
            const SeenGroup* here = &here_.groups[*id];
            if (!here->outcome.ok()) {
                note_failure(*id, here->outcome);
                continue;
            }
            // The settings come first, because a worker may start as soon as the group is there.
            if (is_known) co_await copy_settings(id, there, here);
            if (is_known) co_await copy_queue(id, there, here);
            co_await copy_offsets(id, there, here);
        }
        if (!there_.listing.ok()) co_return there_.listing;
        co_return here_.listing.ok() ? described : here_.listing;
    }

private:
    io::Task<Status> read_home() {
        std::optional<std::vector<std::string>> all_topics;
        auto cluster = co_await copy_.home->describe(std::move(all_topics));
        if (!cluster.ok()) co_return cluster.error();
        home_ = std::move(*cluster);
        here_ = co_await read_groups(copy_.home, &home_, copy_.pattern, &copy_.topics);
        Status allowed;
        co_await read_queue_states(copy_.home, &home_, &copy_.topics, &here_, &allowed);
        std::set<NamedPartition> needed;
        for (const auto& [id, group] : there_.groups) {
            for (const auto& [name, offset] : group.offsets) needed.insert(name);
            for (const auto& [name, queue] : group.queues) needed.insert(name);
        }
        std::vector<NamedPartition> partitions(needed.begin(), needed.end());
        ends_ = co_await copy_.home->ends(&home_, std::move(partitions), metadata::link_replica_id);
        co_return Status();
    }

    io::Task<Status> read_source_settings() {
        const Instant at_once;
        auto channel = co_await copy_.source->brokers.any_channel(at_once);
        if (!channel.ok()) co_return channel.error();
        // Groups have settings since Kafka 4.0, which brought this version too.
        if (!serves(**channel, wire::ApiKey::consumer_group_heartbeat, 1)) co_return Status();
        std::vector<std::string> unknown;
        for (const auto& [id, group] : there_.groups) {
            if (!copy_.memory->settings.contains(id)) unknown.push_back(id);
        }
        auto read =
            co_await copy_.source->settings(std::move(unknown), metadata::ResourceType::group);
        if (!read.ok()) co_return read.error();
        copy_.memory->settings.merge(*read);
        co_return Status();
    }

    io::Task<void> copy_settings(const std::string* id, const SeenGroup* there,
                                 const SeenGroup* here) {
        const auto seen = copy_.memory->settings.find(*id);
        if (seen == copy_.memory->settings.end()) co_return;
        if (!seen->second.ok()) {
            // No setting applies to a group of the classic protocol.
            if (there->type != "classic")
                note_unread(*id, "its settings are not copied", seen->second.error());
            co_return;
        }
        const metadata::ConfigView& view = *copy_.home_settings;
        SettingChanges changes = changes_for(*id, there->is_share_group(), *seen->second, view);
        const std::string why = why_no_dead_letters(*id, view);
        if (!why.empty()) add(*id, {Kind::note, why});
        if (changes.empty()) co_return;
        // Otherwise two links in opposite directions would overwrite each other's changes.
        if (here->has_members || here->reads_other_topics) {
            std::string names;
            for (const auto& [name, value] : changes) names += (names.empty() ? "" : ", ") + name;
            add(*id, {Kind::note, "it is in use here, and keeps its own " + names});
            co_return;
        }
        std::string group = *id;
        Finding outcome =
            co_await change_settings(copy_.home, std::move(group), std::move(changes));
        add(*id, std::move(outcome));
    }

    io::Task<void> copy_queue(const std::string* id, const SeenGroup* there,
                              const SeenGroup* here) {
        const share::StoredState not_started{.state_epoch = -1};
        std::string ahead;
        QueueStates states;
        for (const auto& entry : there->queues) {
            const NamedPartition& name = entry.first;
            const share::StoredState* theirs = &entry.second.state;
            if (theirs->start == share::no_start_offset) continue;
            const auto found = here->queues.find(name);
            const auto* own = found == here->queues.end() ? &not_started : &found->second.state;
            const Offset end = known_end(name).value_or(Offset(0));
            auto difference = co_await compare_queue_states(copy_.ports, own, theirs, end);
            if (!difference.exists) continue;
            if (ahead.empty() && difference.is_ahead) ahead = text(name);
            if (end_of(*id, name) && difference.progress)
                states[name] = std::move(*difference.progress);
        }
        if (!there->why_only_starts.empty()) {
            add(*id, {Kind::note,
                      "only its start offsets are copied, so finished jobs after them "
                      "run again (about " +
                          std::to_string(there->unknown_finished_count) +
                          ") and tries count from one: " + there->why_only_starts});
        } else if (!ahead.empty()) {
            add(*id, {Kind::note, "it is ahead here, and finished jobs never run again: " + ahead +
                                      " has some that the source has not finished"});
        }
        if (states.empty()) co_return;
        if (here->has_members) co_return add(*id, {Kind::note, has_members_here});
        std::string group = *id;
        const Status stored = co_await store_queue_states(copy_.home, &home_, std::move(group),
                                                          &here->queues, std::move(states));
        note_failure(*id, stored);
    }

    io::Task<void> copy_offsets(const std::string* id, const SeenGroup* there,
                                const SeenGroup* here) {
        std::string ahead;
        GroupOffsets offsets;
        for (auto [name, each] : there->offsets) {
            if (each.offset < Offset(0)) {
                add(*id, {Kind::pending, "a transaction at the source is about to move it"});
                continue;
            }
            if (!is_news(here->offsets, name, each)) {
                const Offset own = here->offsets.at(name).offset;
                if (own > each.offset) {
                    ahead = text(name) + " has " + std::to_string(own.value()) + ", the source " +
                            std::to_string(each.offset.value());
                }
                continue;
            }
            const std::optional<Offset> end = end_of(*id, name);
            if (!end) continue;
            // Invariant: copied-offsets-never-regress.
            if (each.offset > *end && !SABOTAGED("copied-offsets-pass-the-end"))
                each = {*end, no_leader_epoch, ""};
            if (is_news(here->offsets, name, each)) offsets[name] = each;
        }
        if (!ahead.empty())
            add(*id, {Kind::note, "it is ahead here, and offsets never go backwards: " + ahead});
        if (renews_ && !here->has_members) offsets.merge(renewable(*there, *here));
        if (offsets.empty()) co_return;
        std::string group = *id;
        const Status stored =
            co_await commit(copy_.home, &home_, std::move(group), std::move(offsets));
        note_failure(*id, stored);
    }

    // Returns the offsets here that the source still has, unless they are ahead of it.
    GroupOffsets renewable(const SeenGroup& there, const SeenGroup& here) const {
        GroupOffsets offsets;
        for (const auto& [name, own] : here.offsets) {
            const auto source = there.offsets.find(name);
            const std::optional<Offset> end = known_end(name);
            if (source == there.offsets.end() || !end || own.offset < Offset(0)) continue;
            if (own.offset <= std::min(source->second.offset, *end)) offsets[name] = own;
        }
        return offsets;
    }

    // Returns the high watermark of a copy that agrees with its source.
    std::optional<Offset> known_end(const NamedPartition& name) const {
        const auto end = ends_.find(name);
        if (end != ends_.end() && end->second.ok()) return *end->second;
        return std::nullopt;
    }

    // Returns the same, and lets the group wait if there is none.
    std::optional<Offset> end_of(const std::string& group, const NamedPartition& name) {
        const std::optional<Offset> end = known_end(name);
        if (!end) add(group, {Kind::pending, text(name) + " is not being copied now"});
        return end;
    }

    // What the source does not tell is left out; the link's user may lack the right on purpose.
    void note_unread(const std::string& group, const std::string& what, const Status& status) {
        const Error& error = status.error();
        add(group, {client::may_succeed_later(error.code) ? Kind::pending : Kind::note,
                    what + ": " + error.message});
    }

    void note_failure(const std::string& group, const Status& status) {
        if (status.ok()) return;
        const ErrorCode code = status.error().code;
        if (code == ErrorCode::unknown_member_id || code == ErrorCode::non_empty_group)
            return add(group, {Kind::note, has_members_here});
        const bool passes =
            client::may_succeed_later(code) || code == ErrorCode::fenced_state_epoch;
        add(group, {passes ? Kind::pending : Kind::problem, status.error().message});
    }

    // A group has one finding: its first problem, or else the first thing pending, or else all
    // notes.
    void add(const std::string& group, Finding finding) {
        const auto [place, is_first] = findings_->try_emplace(group, finding);
        Finding& kept = place->second;
        if (is_first) return;
        if (finding.kind == Kind::note) {
            if (kept.kind == Kind::note) kept.text += "; " + finding.text;
        } else if (kept.kind != Kind::problem && kept.kind != finding.kind) {
            kept = std::move(finding);
        }
    }

    GroupCopy copy_;
    Findings* findings_;
    SeenCluster home_;
    SeenGroups there_;
    SeenGroups here_;
    std::map<NamedPartition, Result<Offset>> ends_;
    bool renews_ = false;
};

}  // namespace

io::Task<Status> copy_groups(GroupCopy copy, Findings* findings) {
    GroupRound round(std::move(copy), findings);
    co_return co_await round.run();
}

}  // namespace pabal::links
