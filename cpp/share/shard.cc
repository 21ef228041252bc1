#include "share/shard.h"

#include <algorithm>

#include "base/mistake.h"
#include "base/probe.h"
#include "metadata/cluster_image.h"
#include "wire/records/share_snapshot_key.h"
#include "wire/records/share_snapshot_value.h"
#include "wire/records/share_update_key.h"
#include "wire/records/share_update_value.h"
#include "wire/versioned.h"

namespace pabal::share {
namespace {

template <class WireKey>
Bytes encoded(const Key& key) {
    return wire::encode_key(WireKey{key.group, key.partition.topic, key.partition.partition});
}

record::KeyValue tombstone(const Key& key) {
    return {encoded<wire::ShareSnapshotKey>(key), std::nullopt};
}

template <class Entry>
record::KeyValue snapshot_record(const Key& key, const Entry& entry) {
    wire::ShareSnapshotValue value;
    value.snapshot_epoch = entry.snapshot_epoch;
    value.state_epoch = entry.state.state_epoch;
    value.leader_epoch = entry.state.leader_epoch;
    value.start_offset = entry.state.start;
    value.delivery_complete_count = entry.state.finished_count;
    value.create_timestamp = entry.created;
    value.write_timestamp = entry.written;
    batches_to_wire(entry.batches.list(), &value.state_batches);
    deletions_to_wire(entry.state.deletions, &value);
    return {encoded<wire::ShareSnapshotKey>(key), wire::encode_versioned(value, 0)};
}

// A snapshot of a large state waits for one update per this many batches, which bounds the bytes
// that are written for each update.
constexpr std::size_t batches_per_update = 16;

template <class Value>
StoredState change_in(const Value& value) {
    return {.leader_epoch = value.leader_epoch,
            .start = value.start_offset,
            .finished_count = value.delivery_complete_count,
            .batches = batches_from_wire(value.state_batches),
            .deletions = deletions_from_wire(value)};
}

bool exists(const TopicPartition& partition, const metadata::ClusterImage& image) {
    const auto topic = image.topic(partition.topic);
    return topic && topic->partition(partition.partition);
}

bool are_valid(const std::vector<StateBatch>& batches) {
    return std::ranges::all_of(batches, [](const StateBatch& batch) {
        // The leader's next change has to outrank the batch in `merge`.
        const bool is_counted_again = batch.state < DeliveryState::acknowledged;
        return batch.first <= batch.last && batch.last < Offset(INT64_MAX) &&
               batch.state >= DeliveryState::available && batch.state <= DeliveryState::archived &&
               batch.delivery_count >= 0 &&
               !(is_counted_again && batch.delivery_count == INT16_MAX);
    });
}

Error fenced_state(std::int32_t sent, std::int32_t stored) {
    return {ErrorCode::fenced_state_epoch, "The request has state epoch " + std::to_string(sent) +
                                               ", but the group's offsets were reset in epoch " +
                                               std::to_string(stored) + "."};
}

}  // namespace

void Shard::Entry::apply(const StoredState& change) {
    if (change.leader_epoch != no_leader_epoch) state.leader_epoch = change.leader_epoch;
    if (change.start != no_start_offset) state.start = change.start;
    state.finished_count = change.finished_count;
    state.deletions = std::max(state.deletions, change.deletions);
    for (const StateBatch& batch : change.batches) batches.add(batch);
    batches.drop_below(state.start);
}

bool Shard::has_known_value(const record::KeyValue& record) {
    if (!record.value) return false;
    const int type = wire::Reader(record.key).int16("type");
    const int version = wire::Reader(*record.value).int16("version");
    if (type == wire::ShareSnapshotKey::api_key)
        return version <= wire::ShareSnapshotValue::max_version;
    return type == wire::ShareUpdateKey::api_key && version <= wire::ShareUpdateValue::max_version;
}

Status Shard::replay(const record::KeyValue& record) {
    wire::Reader reader(record.key);
    const int type = reader.int16("type");
    PABAL_TRY(reader.status());
    const bool is_snapshot = type == wire::ShareSnapshotKey::api_key;
    if (!is_snapshot && type != wire::ShareUpdateKey::api_key)
        return record.value ? Status(wire::unknown_record_type(type)) : Status();
    wire::ShareSnapshotKey fields;  // An update's key has the same.
    PABAL_TRY(decode(reader, fields, 0));
    const Key key{std::move(fields.group_id), {fields.topic_id, fields.partition}};
    if (!record.value) {
        entries_.erase(key);
    } else if (is_snapshot) {
        PABAL_TRY_ASSIGN(const auto value,
                         wire::decode_versioned<wire::ShareSnapshotValue>(*record.value));
        Entry& entry = entries_[key];
        entry = {.state = {value.state_epoch, value.leader_epoch},
                 .snapshot_epoch = value.snapshot_epoch,
                 .created = value.create_timestamp,
                 .written = value.write_timestamp};
        entry.apply(change_in(value));
    } else {
        PABAL_TRY_ASSIGN(const auto value,
                         wire::decode_versioned<wire::ShareUpdateValue>(*record.value));
        // If its snapshot was pruned, another one follows.
        const auto found = entries_.find(key);
        if (found == entries_.end()) return Status();
        found->second.apply(change_in(value));
        ++found->second.update_count;
    }
    return Status();
}

void Shard::handle(StateCall* call, const metadata::ClusterImage& image, WallTime now,
                   Records* records) {
    using enum StateCall::Kind;
    const Key& key = call->key;
    if (key.partition.partition < PartitionIndex(0)) {
        call->outcome = Error{ErrorCode::invalid_request, "The partition must not be negative."};
        return;
    }
    if (call->kind != read && call->kind != write && !exists(key.partition, image)) {
        call->outcome = Error{ErrorCode::unknown_topic_or_partition,
                              "There is no such partition: " + key.text()};
        return;
    }
    call->outcome = Status();
    switch (call->kind) {
        case initialize: call->outcome = this->initialize(*call, now, records); break;
        case read: call->outcome = this->read(call, now, records); break;
        case write: call->outcome = this->write(*call, now, records); break;
        case remove:
            if (entries_.erase(key) > 0) records->push_back(tombstone(key));
            break;
        case summarize: {
            const auto found = entries_.find(key);
            call->state = found == entries_.end() ? StoredState() : found->second.state;
            break;
        }
    }
}

Status Shard::initialize(const StateCall& call, WallTime now, Records* records) {
    const StoredState& sent = call.state;
    if (sent.state_epoch < 0 || sent.start < no_start_offset)
        return Error{ErrorCode::invalid_request, "The state epoch or start offset is negative."};
    const auto [place, is_new] = entries_.try_emplace(call.key);
    Entry& entry = place->second;
    if (!is_new) {
        if (sent.state_epoch < entry.state.state_epoch)
            return fenced_state(sent.state_epoch, entry.state.state_epoch);
        // A repeated request must not undo what the group has read since.
        if (sent.state_epoch == entry.state.state_epoch) return Status();
        ++entry.snapshot_epoch;
    }
    entry.state = {sent.state_epoch, LeaderEpoch(0), sent.start,
                   sent.start == no_start_offset ? -1 : 0};
    entry.batches = {};
    entry.update_count = 0;
    entry.created = entry.written = now.milliseconds;
    records->push_back(snapshot_record(call.key, entry));
    return Status();
}

Result<Shard::Entry*> Shard::entry_for(const StateCall& call) {
    const auto found = entries_.find(call.key);
    if (found == entries_.end()) {
        return Error{ErrorCode::invalid_request,
                     "The share partition " + call.key.text() + " is not initialized."};
    }
    const LeaderEpoch sent = call.state.leader_epoch;
    const LeaderEpoch known = found->second.state.leader_epoch;
    // Invariant: accepted-never-returns.
    if (sent != no_leader_epoch && sent < known) {
        return Error{ErrorCode::fenced_leader_epoch,
                     "The request has leader epoch " + std::to_string(sent.value()) +
                         ", but the partition has a leader in epoch " +
                         std::to_string(known.value()) + "."};
    }
    return &found->second;
}

Status Shard::read(StateCall* call, WallTime now, Records* records) {
    PABAL_TRY_ASSIGN(Entry * entry, entry_for(*call));
    const StoredState& state = entry->state;
    if (call->state.leader_epoch > state.leader_epoch) {
        update(call->key, entry, {0, call->state.leader_epoch, state.start, state.finished_count},
               now, records);
    }
    call->state = state;
    call->state.batches = entry->batches.list();
    return Status();
}

Status Shard::write(const StateCall& call, WallTime now, Records* records) {
    PABAL_TRY_ASSIGN(Entry * entry, entry_for(call));
    const std::int32_t sent = call.state.state_epoch;
    if (sent != -1 && sent < entry->state.state_epoch)
        return fenced_state(sent, entry->state.state_epoch);
    if (!are_valid(call.state.batches))
        return Error{ErrorCode::invalid_request,
                     "A state batch has invalid offsets, or an invalid state or delivery count."};
    StoredState change = call.state;
    // A write that was given up may arrive after later ones.
    const StoredState& stored = entry->state;
    if (change.start == stored.start || change.start == no_start_offset) {
        change.finished_count = std::max(change.finished_count, stored.finished_count);
    } else if (change.start < stored.start) {
        change.finished_count = stored.finished_count;
    }
    change.start = std::max(change.start, stored.start);
    update(call.key, entry, std::move(change), now, records);
    return Status();
}

void Shard::update(const Key& key, Entry* entry, StoredState change, WallTime now,
                   Records* records) {
    CHECK_STATE(change.start >= entry->state.start, "accepted-never-returns");
    entry->apply(change);
    const auto needed_count = static_cast<std::int32_t>(entry->batches.size() / batches_per_update);
    if (++entry->update_count > std::max(updates_per_snapshot_, needed_count)) {
        REACHED("share-state-gets-a-snapshot");
        entry->update_count = 0;
        ++entry->snapshot_epoch;
        entry->written = now.milliseconds;
        records->push_back(snapshot_record(key, *entry));
        return;
    }
    wire::ShareUpdateValue value;
    value.snapshot_epoch = entry->snapshot_epoch;
    value.leader_epoch = entry->state.leader_epoch;
    value.start_offset = entry->state.start;
    value.delivery_complete_count = change.finished_count;
    batches_to_wire(change.batches, &value.state_batches);
    deletions_to_wire(change.deletions, &value);
    records->push_back({encoded<wire::ShareUpdateKey>(key), wire::encode_versioned(value, 0)});
}

void Shard::forget_deleted_topics(const metadata::ClusterImage& image, Records* records) {
    std::erase_if(entries_, [&](const auto& each) {
        if (exists(each.first.partition, image)) return false;
        records->push_back(tombstone(each.first));
        return true;
    });
}

Shard::Entries::const_iterator Shard::first_of(const std::string& group) const {
    return entries_.lower_bound({group, {TopicId(), PartitionIndex(INT32_MIN)}});
}

Shard::Records Shard::snapshot(const std::string& group) const {
    Records records;
    for (auto at = first_of(group); at != entries_.end() && at->first.group == group; ++at)
        records.push_back(snapshot_record(at->first, at->second));
    return records;
}

std::vector<std::string> Shard::groups() const {
    std::vector<std::string> all;
    for (const auto& [key, entry] : entries_) {
        if (all.empty() || all.back() != key.group) all.push_back(key.group);
    }
    return all;
}

bool Shard::knows(const std::string& group) const {
    const auto first = first_of(group);
    return first != entries_.end() && first->first.group == group;
}

void Shard::evict(const std::string& group) {
    while (knows(group)) entries_.erase(first_of(group));
}

}  // namespace pabal::share
