#include "client/fetch_session.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace pabal::client {

void FetchSession::want(FetchTarget target) {
    FetchTarget& current = targets_[target.name];
    if (current == target) return;
    changed_.insert(target.name);
    current = std::move(target);
}

void FetchSession::drop(const NamedPartition& name) {
    if (targets_.erase(name) > 0) changed_.insert(name);
}

std::vector<const FetchTarget*> FetchSession::changed_targets() const {
    std::vector<const FetchTarget*> targets;
    for (const NamedPartition& name : changed_) {
        const auto found = targets_.find(name);
        if (found != targets_.end()) targets.push_back(&found->second);
    }
    return targets;
}

bool FetchSession::includes(const FetchTarget& target) const {
    const auto found = entries_.find(target.name);
    return found != entries_.end() && found->second.target.offset == target.offset;
}

std::vector<FetchSession::Entry*> FetchSession::begin_request(wire::FetchRequest* request) {
    std::vector<const FetchTarget*> named = changed_targets();
    // The session would keep the partition of a deleted topic beside that of the new one.
    const bool has_new_topic_id = std::ranges::any_of(named, [this](const FetchTarget* target) {
        const auto found = entries_.find(target->name);
        return found != entries_.end() && found->second.target.topic_id != target->topic_id;
    });
    if (has_new_topic_id) epoch_ = 0;
    request->session_id = id_;
    request->session_epoch = epoch_;
    if (epoch_ == 0) {
        clear_entries();
        named.clear();
        for (const auto& [name, target] : targets_) named.push_back(&target);
        // Responses are filled in this order, and brokers take turns only within a session.
        std::ranges::stable_partition(
            named, [this](const FetchTarget* target) { return target->name > last_served_; });
    }
    for (const NamedPartition& name : changed_) {
        if (!targets_.contains(name)) forget(name, request);
    }
    changed_.clear();
    std::vector<Entry*> entries;
    entries.reserve(named.size());
    for (const FetchTarget* target : named) entries.push_back(enter(*target));
    return entries;
}

FetchSession::Entry* FetchSession::enter(const FetchTarget& target) {
    const auto [at, is_new] = entries_.try_emplace(target.name);
    Entry* entry = &at->second;
    ASSERT(is_new || entry->target.topic_id == target.topic_id, "a new topic id starts a session");
    entry->target = target;
    entry->has_failed = false;
    if (target.topic_id == TopicId()) {
        has_topic_ids_ = false;
    } else if (is_new) {
        entries_by_id_[{target.topic_id, target.name.partition}] = entry;
    }
    return entry;
}

void FetchSession::forget(const NamedPartition& name, wire::FetchRequest* request) {
    const auto forgotten = entries_.extract(name);
    if (forgotten.empty()) return;
    const TopicId topic_id = forgotten.mapped().target.topic_id;
    entries_by_id_.erase({topic_id, name.partition});
    auto& topics = request->forgotten_topics_data;
    if (topics.empty() || topics.back().topic != name.topic) {
        topics.emplace_back().topic = name.topic;
        topics.back().topic_id = topic_id;
    }
    topics.back().partitions.push_back(name.partition);
}

void FetchSession::answered(std::int32_t session_id) {
    id_ = session_id;
    epoch_ = session_id == 0 ? 0 : epoch_ % INT32_MAX + 1;
}

FetchSession::Entry* FetchSession::find(const std::string& topic, TopicId topic_id,
                                        PartitionIndex partition) {
    if (topic.empty()) {
        const auto found = entries_by_id_.find({topic_id, partition});
        return found == entries_by_id_.end() ? nullptr : found->second;
    }
    const auto found = entries_.find({topic, partition});
    return found == entries_.end() ? nullptr : &found->second;
}

void FetchSession::failed(Entry* entry) {
    entry->has_failed = true;
    changed_.insert(entry->target.name);
}

void FetchSession::reset() {
    id_ = epoch_ = 0;
    clear_entries();
}

void FetchSession::clear_entries() {
    entries_.clear();
    entries_by_id_.clear();
    has_topic_ids_ = true;
}

}  // namespace pabal::client
