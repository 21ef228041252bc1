// Moves groups out of a shard and back in.
#include <algorithm>

#include "base/assert.h"
#include "group/shard.h"

namespace pabal::group {

std::vector<std::string> Shard::ids() const {
    std::vector<std::string> all;
    for (const auto& [id, group] : groups_) all.push_back(id);
    return all;
}

std::optional<std::size_t> Shard::idle_bytes(const std::string& id) const {
    const Group* group = find(id);
    if (!group) return 0;
    if (!is_empty(*group) || !group->pending.empty() || group->armed != Instant::never())
        return std::nullopt;
    return sizeof(Group) + 2 * id.size() + (group->consumer() ? sizeof(ConsumerGroup) : 0) +
           (group->streams() ? group->streams()->memory_bytes() : 0) +
           (group->share() ? group->share()->memory_bytes() : 0) + group->offsets.memory_bytes();
}

bool Shard::evict(const std::string& id) {
    const Group* group = find(id);
    const bool has_records = group && group->has_records();
    remove(id);
    return has_records;
}

void Shard::adopt(Shard* other) {
    if (groups_.empty()) groups_.swap(other->groups_);
    groups_.merge(other->groups_);
    ASSERT(other->groups_.empty(), "a group is in one shard at a time");
    recent_ = groups_.end();
    other->recent_ = other->groups_.end();
    timers_.merge(other->timers_);
    exempt_from_expiry_.merge(other->exempt_from_expiry_);
    for (auto& [producer, ids] : other->transactions_) transactions_[producer].merge(ids);
    last_order_ = std::max(last_order_, other->last_order_);
}

std::optional<Summary> Shard::summary(const std::string& id) const {
    const Group* group = find(id);
    if (!group || !group->has_records()) return std::nullopt;
    Summary summary;
    summary.listed = listing(id, *group);
    summary.has_members = !is_empty(*group);
    for (const auto& [topic, partitions] : group->offsets.topics()) {
        summary.topics.insert(topic);
        for (const auto& [index, offset] : partitions) {
            if (offset.expire_timestamp >= 0) {
                summary.expire_timestamp =
                    std::min(summary.expire_timestamp, offset.expire_timestamp);
            } else {
                summary.retained_since =
                    std::min(summary.retained_since, retained_since(*group, offset));
            }
        }
    }
    return summary;
}

void Shard::snapshot(const std::string& id,
                     const std::function<void(record::KeyValue, ProducerId)>& take) const {
    const Group* group = find(id);
    Effects effects;
    group->visit([&](const auto& modern) { modern.snapshot(&effects); });
    if (group->has_record)
        effects.records.push_back(group_metadata_record(id, group->classic.metadata()));
    for (auto& record : effects.records) take(std::move(record), no_producer_id);

    struct Commit {
        std::uint64_t order;
        ProducerId producer;
        record::KeyValue record;
    };
    std::vector<Commit> commits;
    const auto add = [&](const Offsets& offsets, ProducerId producer) {
        for (const auto& [topic, partitions] : offsets.topics()) {
            for (const auto& [index, offset] : partitions) {
                commits.push_back({offset.order, producer,
                                   offset_commit_record(id, topic, index, offset_value(offset))});
            }
        }
    };
    add(group->offsets, no_producer_id);
    for (const auto& [producer, pending] : group->pending) add(pending, producer);
    // The order decides which offset holds when a transaction is committed.
    if (!group->pending.empty()) std::ranges::sort(commits, {}, &Commit::order);
    for (Commit& commit : commits) take(std::move(commit.record), commit.producer);
}

}  // namespace pabal::group
