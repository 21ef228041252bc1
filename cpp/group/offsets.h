// The committed offsets of one group, by topic and partition. The caller checks whether a commit is
// allowed. Ordered, so that offsets are listed and expired in a deterministic order.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/ids.h"
#include "wire/records/offset_commit_value.h"

namespace pabal::group {

struct CommittedOffset {
    Offset offset{-1};
    LeaderEpoch leader_epoch{-1};
    std::string metadata;
    std::int64_t commit_timestamp = -1;
    std::int64_t expire_timestamp = -1;  // -1 if the commit set no retention time.
    TopicId topic_id;
    std::uint64_t order = 0;  // Increases with each commit to the shard; not part of the record.

    bool operator==(const CommittedOffset&) const = default;
};

// Convert the value of a record to a committed offset, and back.
CommittedOffset committed_offset(wire::OffsetCommitValue value);
wire::OffsetCommitValue offset_value(const CommittedOffset& offset);

class Offsets {
public:
    using Partitions = std::map<PartitionIndex, CommittedOffset>;
    using Topics = std::map<std::string, Partitions, std::less<>>;

    const Topics& topics() const { return topics_; }
    bool empty() const { return topics_.empty(); }
    // An estimate of the memory that the offsets take.
    std::size_t memory_bytes() const { return memory_bytes_; }
    // Returns null if the partition has no committed offset.
    const CommittedOffset* find(const std::string& topic, PartitionIndex partition) const;
    void set(const std::string& topic, PartitionIndex partition, CommittedOffset offset);
    void remove(const std::string& topic, PartitionIndex partition);

private:
    Topics topics_;  // Each topic has at least one partition.
    std::size_t memory_bytes_ = 0;
};

}  // namespace pabal::group
