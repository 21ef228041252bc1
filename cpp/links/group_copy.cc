#include "links/group_copy.h"

#include "base/probe.h"
#include "client/find_coordinator.h"
#include "metadata/links.h"
#include "wire/alter_share_group_offsets.h"
#include "wire/offset_commit.h"

namespace pabal::links {
namespace {

using client::NamedPartition;
using Kind = Finding::Kind;

// Removes the offsets that need no commit, and notes a group that is ahead here.
void keep_news(const std::string& group, const GroupOffsets& here, GroupOffsets* offsets,
               Findings* findings) {
    std::erase_if(*offsets, [&](const auto& entry) {
        const auto& [name, there] = entry;
        if (there.offset < Offset(0)) {
            (*findings)[group] = {Kind::pending, "a transaction at the source is about to move it"};
            return true;
        }
        const auto stored = here.find(name);
        if (stored == here.end() || SABOTAGED("copied-offsets-go-backwards")) return false;
        if (stored->second.offset <= there.offset)
            return stored->second.offset == there.offset &&
                   stored->second.metadata == there.metadata;
        (*findings)[group] = {Kind::note,
                              "it is ahead here, and offsets never go backwards: " + text(name) +
                                  " has " + std::to_string(stored->second.offset.value()) +
                                  ", the source " + std::to_string(there.offset.value())};
        return true;
    });
}

io::Task<Status> commit(ClusterReader* home, const SeenCluster* cluster, BrokerId broker,
                        std::string group, GroupOffsets offsets) {
    wire::OffsetCommitRequest request;
    request.group_id = group;
    request.member_id = metadata::link_member_id;
    for (const auto& [name, each] : offsets) {
        if (request.topics.empty() || request.topics.back().name != name.topic)
            request.topics.push_back({name.topic, cluster->topics.at(name.topic).id, {}});
        request.topics.back().partitions.push_back(
            {name.partition, each.offset, each.epoch, each.metadata});
    }
    const Duration timeout = ClusterReader::timeout;
    auto response = co_await home->brokers.call<wire::OffsetCommitResponse>(
        broker, std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != ErrorCode::none)
                co_return refusal(partition.error_code, "READ", group);
        }
    }
    co_return Status();
}

io::Task<Status> set_start_offsets(ClusterReader* home, BrokerId broker, std::string group,
                                   GroupOffsets offsets) {
    wire::AlterShareGroupOffsetsRequest request;
    request.group_id = group;
    for (const auto& [name, each] : offsets) {
        if (request.topics.empty() || request.topics.back().topic_name != name.topic)
            request.topics.push_back({name.topic, {}});
        request.topics.back().partitions.push_back({name.partition, each.offset});
    }
    const Duration timeout = ClusterReader::timeout;
    auto response = co_await home->brokers.call<wire::AlterShareGroupOffsetsResponse>(
        broker, std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    if (response->error_code != ErrorCode::none)
        co_return Error{response->error_code, response->error_message.value_or("")};
    for (const auto& topic : response->responses) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != ErrorCode::none)
                co_return refusal(partition.error_code, "READ", group);
        }
    }
    co_return Status();
}

io::Task<Status> store_offsets(ClusterReader* home, const SeenCluster* cluster, std::string group,
                               GroupOffsets offsets) {
    const Duration timeout = ClusterReader::timeout;
    std::string key = group;
    auto coordinator = co_await client::find_coordinator(
        &home->brokers, client::CoordinatorKind::group, std::move(key), timeout);
    if (!coordinator.ok()) co_return coordinator.error();
    io::Task<Status> storing = offsets.begin()->second.is_shared
                                   ? set_start_offsets(home, *coordinator, group, offsets)
                                   : commit(home, cluster, *coordinator, group, offsets);
    co_return co_await storing;
}

Finding finding_of(const Error& error) {
    if (error.code == ErrorCode::unknown_member_id || error.code == ErrorCode::non_empty_group)
        return {Kind::note, "it has members here"};
    return {client::may_succeed_later(error.code) ? Kind::pending : Kind::problem, error.message};
}

}  // namespace

io::Task<Result<Findings>> copy_groups(GroupCopy copy) {
    Findings findings;
    for (auto& [group, offsets] : copy.at_source)
        std::erase_if(offsets, [&](const auto& e) { return !copy.topics.contains(e.first.topic); });
    std::erase_if(copy.at_source, [](const auto& group) { return group.second.empty(); });
    if (copy.at_source.empty()) co_return findings;

    std::optional<std::vector<std::string>> all_topics;
    auto cluster = co_await copy.home->describe(std::move(all_topics));
    if (!cluster.ok()) co_return cluster.error();
    const SeenCluster* seen = &*cluster;
    auto here = co_await copy.home->groups(seen, copy.pattern);
    if (!here.ok()) co_return here.error();
    std::set<NamedPartition> needed;
    for (auto& [group, offsets] : copy.at_source) {
        keep_news(group, (*here)[group], &offsets, &findings);
        for (const auto& [name, each] : offsets) needed.insert(name);
    }
    std::vector<NamedPartition> partitions(needed.begin(), needed.end());
    auto ends = co_await copy.home->ends(seen, std::move(partitions), metadata::link_replica_id);

    for (auto& entry : copy.at_source) {
        GroupOffsets limited;
        for (auto& [name, each] : entry.second) {
            const auto end = ends.find(name);
            if (end == ends.end() || !end->second.ok()) {
                findings[entry.first] = {Kind::pending, text(name) + " is not being copied now"};
                continue;
            }
            // Invariant: copied-offsets-never-regress.
            if (each.offset > *end->second && !SABOTAGED("copied-offsets-pass-the-end"))
                each = {*end->second, no_leader_epoch, "", each.is_shared};
            limited[name] = each;
        }
        Findings ignored;
        keep_news(entry.first, (*here)[entry.first], &limited, &ignored);
        if (limited.empty()) continue;
        std::string group = entry.first;
        const Status done =
            co_await store_offsets(copy.home, seen, std::move(group), std::move(limited));
        if (!done.ok()) findings[entry.first] = finding_of(done.error());
    }
    co_return findings;
}

}  // namespace pabal::links
