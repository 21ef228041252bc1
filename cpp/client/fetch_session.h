// The partitions that a consumer wants from one broker, and those that the broker's fetch session
// has (KIP-227). A request and its response cost work only for the partitions that have changed.
// Owned by the consumer, on its shard.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "client/fetched_records.h"
#include "wire/fetch.h"

namespace pabal::client {

// A partition to fetch, with its state when the fetch was planned.
struct FetchTarget {
    NamedPartition name;
    std::shared_ptr<Assigned> partition;
    std::uint64_t version = 0;
    std::int64_t offset = 0;
    LeaderEpoch leader_epoch = no_leader_epoch;
    TopicId topic_id;
    // Set if a new leader has to confirm first that this epoch reaches `offset`.
    LeaderEpoch epoch_to_check = no_leader_epoch;

    bool operator==(const FetchTarget&) const = default;
};

class FetchSession {
public:
    // A partition in the broker's session. It is valid until the next request or `reset`.
    struct Entry {
        FetchTarget target;  // As last requested.
        bool has_failed = false;
        // As last reported. Later responses leave the partition out while they stay the same.
        std::int64_t high_watermark = -1;
        std::int64_t last_stable_offset = -1;
    };

    void want(FetchTarget target);
    void drop(const NamedPartition& name);
    const std::map<NamedPartition, FetchTarget>& targets() const { return targets_; }
    // Returns the targets that are new or have changed since the last request, sorted by name.
    std::vector<const FetchTarget*> changed_targets() const;
    // Returns true if the last request reads the target's offset.
    bool includes(const FetchTarget& target) const;

    // Fills in the session and the partitions that it forgets. Returns those that the request has
    // to name, grouped by topic.
    std::vector<Entry*> begin_request(wire::FetchRequest* request);
    bool has_topic_ids() const { return has_topic_ids_; }
    // `session_id` is 0 if the broker keeps no session.
    void answered(std::int32_t session_id);
    // Returns a partition of a response, or null. `topic` is empty if the response has ids.
    Entry* find(const std::string& topic, TopicId topic_id, PartitionIndex partition);
    // Makes the next request name or forget the partition: a session reports an error only once.
    void failed(Entry* entry);
    // Notes that a response had records of the partition.
    void served(const Entry& entry) { last_served_ = entry.target.name; }
    // Makes the next request open a new session.
    void reset();

private:
    Entry* enter(const FetchTarget& target);
    void forget(const NamedPartition& name, wire::FetchRequest* request);
    void clear_entries();

    std::map<NamedPartition, FetchTarget> targets_;
    std::set<NamedPartition> changed_;  // Added to, changed in or dropped from `targets_`.
    std::map<NamedPartition, Entry> entries_;
    std::map<TopicPartition, Entry*> entries_by_id_;
    bool has_topic_ids_ = true;
    std::int32_t id_ = 0;
    std::int32_t epoch_ = 0;  // Of the next request; 0 if that names all targets.
    NamedPartition last_served_;
};

}  // namespace pabal::client
