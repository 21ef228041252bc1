// The share partitions in one partition of __share_group_state, whose records have the format of
// Kafka 4.4. Owned by the coordinator of that partition. Pure: it takes calls and returns records.
// The state changes as soon as a record is created. If the record cannot be written, the shard is
// discarded and loaded again.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "record/key_value.h"
#include "share/state_batches.h"
#include "share/state_call.h"

namespace pabal::metadata {
class ClusterImage;
}

namespace pabal::share {

class Shard {
public:
    using Records = std::vector<record::KeyValue>;

    explicit Shard(std::int32_t updates_per_snapshot)
        : updates_per_snapshot_(updates_per_snapshot) {}

    // Applies a record while the log is loaded. Returns an error if it is malformed.
    Status replay(const record::KeyValue& record);
    // Whether the record is a snapshot or an update, in a version that `replay` can read.
    static bool has_known_value(const record::KeyValue& record);

    // Sets the call's outcome: INVALID_REQUEST, also for a state that is not initialized;
    // UNKNOWN_TOPIC_OR_PARTITION, FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH.
    void handle(StateCall* call, const metadata::ClusterImage& image, WallTime now,
                Records* records);
    // Removes the states of topics that were deleted.
    void forget_deleted_topics(const metadata::ClusterImage& image, Records* records);
    // Returns a snapshot of each state of the group. Its earlier records are then redundant.
    Records snapshot(const std::string& group) const;

    std::vector<std::string> groups() const;
    std::size_t state_count() const { return entries_.size(); }
    bool knows(const std::string& group) const;
    // Forgets the group without a record.
    void evict(const std::string& group);
    // Takes over the groups of `other`, none of which is in this shard.
    void adopt(Shard* other) { entries_.merge(other->entries_); }

private:
    struct Entry {
        void apply(const StoredState& change);

        StoredState state;  // Without its batches.
        StateBatches batches{};
        LeaderEpoch snapshot_epoch{0};
        std::int32_t update_count = 0;  // Since the last snapshot.
        std::int64_t created = 0;
        std::int64_t written = 0;
    };
    using Entries = std::map<Key, Entry>;

    Entries::const_iterator first_of(const std::string& group) const;
    Status initialize(const StateCall& call, WallTime now, Records* records);
    Status read(StateCall* call, WallTime now, Records* records);
    Status write(const StateCall& call, WallTime now, Records* records);
    // Returns the entry, unless the caller's leader epoch is fenced.
    Result<Entry*> entry_for(const StateCall& call);
    void update(const Key& key, Entry* entry, StoredState change, WallTime now, Records* records);

    std::int32_t updates_per_snapshot_;
    Entries entries_;
};

}  // namespace pabal::share
