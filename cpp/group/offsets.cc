#include "group/offsets.h"

#include <utility>

namespace pabal::group {
namespace {

// The links of a map's node, and the allocator's header.
constexpr std::size_t map_node_bytes = 48;

std::size_t memory_of(const CommittedOffset& offset) {
    return map_node_bytes + sizeof(Offsets::Partitions::value_type) + offset.metadata.size();
}

std::size_t memory_of(const std::string& topic) {
    return map_node_bytes + sizeof(Offsets::Topics::value_type) + topic.size();
}

}  // namespace

CommittedOffset committed_offset(wire::OffsetCommitValue value) {
    CommittedOffset offset;
    offset.offset = value.offset;
    offset.leader_epoch = value.leader_epoch;
    offset.metadata = std::move(value.metadata);
    offset.commit_timestamp = value.commit_timestamp;
    offset.expire_timestamp = value.expire_timestamp;
    offset.topic_id = value.topic_id;
    return offset;
}

wire::OffsetCommitValue offset_value(const CommittedOffset& offset) {
    wire::OffsetCommitValue value;
    value.offset = offset.offset;
    value.leader_epoch = offset.leader_epoch;
    value.metadata = offset.metadata;
    value.commit_timestamp = offset.commit_timestamp;
    value.expire_timestamp = offset.expire_timestamp;
    // The record version with an expire timestamp has no topic id.
    if (offset.expire_timestamp < 0) value.topic_id = offset.topic_id;
    return value;
}

const CommittedOffset* Offsets::find(const std::string& topic, PartitionIndex partition) const {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return nullptr;
    const auto offset = found->second.find(partition);
    return offset == found->second.end() ? nullptr : &offset->second;
}

void Offsets::set(const std::string& topic, PartitionIndex partition, CommittedOffset offset) {
    Partitions& partitions = topics_[topic];
    if (partitions.empty()) memory_bytes_ += memory_of(topic);
    const auto [place, is_new] = partitions.try_emplace(partition);
    if (!is_new) memory_bytes_ -= memory_of(place->second);
    memory_bytes_ += memory_of(offset);
    place->second = std::move(offset);
}

void Offsets::remove(const std::string& topic, PartitionIndex partition) {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return;
    if (const auto removed = found->second.extract(partition))
        memory_bytes_ -= memory_of(removed.mapped());
    if (!found->second.empty()) return;
    memory_bytes_ -= memory_of(topic);
    topics_.erase(found);
}

}  // namespace pabal::group
