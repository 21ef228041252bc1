#include "group/group_record.h"

#include "wire/records/consumer_group_current_member_assignment_key.h"
#include "wire/records/consumer_group_member_metadata_key.h"
#include "wire/records/consumer_group_metadata_key.h"
#include "wire/records/consumer_group_partition_metadata_key.h"
#include "wire/records/consumer_group_regular_expression_key.h"
#include "wire/records/consumer_group_target_assignment_member_key.h"
#include "wire/records/consumer_group_target_assignment_metadata_key.h"
#include "wire/records/group_metadata_key.h"
#include "wire/records/offset_commit_key.h"
#include "wire/records/share_group_current_member_assignment_key.h"
#include "wire/records/share_group_member_metadata_key.h"
#include "wire/records/share_group_metadata_key.h"
#include "wire/records/share_group_state_partition_metadata_key.h"
#include "wire/records/share_group_target_assignment_member_key.h"
#include "wire/records/share_group_target_assignment_metadata_key.h"
#include "wire/records/streams_group_current_member_assignment_key.h"
#include "wire/records/streams_group_member_metadata_key.h"
#include "wire/records/streams_group_metadata_key.h"
#include "wire/records/streams_group_target_assignment_member_key.h"
#include "wire/records/streams_group_target_assignment_metadata_key.h"
#include "wire/records/streams_group_topology_key.h"
#include "wire/versioned.h"

namespace pabal::group {
namespace {

// The highest versions without tagged fields, which Kafka 4.4 writes.
constexpr int group_metadata_version = 3;
constexpr int offset_commit_version = 4;
constexpr int offset_commit_version_with_expiry = 1;
constexpr int legacy_offset_commit_key = 0;
// The lower types that are not parsed have been retired by Kafka.
constexpr int highest_key_type = wire::StreamsGroupTopologyKey::api_key;

template <class Value>
Result<std::optional<Value>> parse_value(const std::optional<Bytes>& bytes) {
    if (!bytes) return std::optional<Value>();
    PABAL_TRY_ASSIGN(Value value, wire::decode_versioned<Value>(*bytes));
    return std::optional<Value>(std::move(value));
}

template <class Key, class Value>
record::KeyValue pair(const Key& key, const std::optional<Value>& value) {
    record::KeyValue made{wire::encode_key(key), std::nullopt};
    if (value) made.value = wire::encode_versioned(*value, 0);
    return made;
}

template <class Record, class Key, class Value>
Result<GroupRecord> parse_of_group(wire::Reader& reader, const std::optional<Bytes>& bytes) {
    Key key;
    PABAL_TRY(decode(reader, key, 0));
    PABAL_TRY_ASSIGN(auto value, parse_value<Value>(bytes));
    return GroupRecord(Record{std::move(key.group_id), std::move(value)});
}

template <class Record, class Key, class Value>
Result<GroupRecord> parse_of_member(wire::Reader& reader, const std::optional<Bytes>& bytes) {
    Key key;
    PABAL_TRY(decode(reader, key, 0));
    PABAL_TRY_ASSIGN(auto value, parse_value<Value>(bytes));
    return GroupRecord(Record{std::move(key.group_id), std::move(key.member_id), std::move(value)});
}

}  // namespace

record::KeyValue to_record(const ConsumerEpoch& record) {
    return pair(wire::ConsumerGroupMetadataKey{record.group}, record.value);
}

record::KeyValue to_record(const ConsumerMemberMetadata& record) {
    return pair(wire::ConsumerGroupMemberMetadataKey{record.group, record.member}, record.value);
}

record::KeyValue to_record(const ConsumerTargetEpoch& record) {
    return pair(wire::ConsumerGroupTargetAssignmentMetadataKey{record.group}, record.value);
}

record::KeyValue to_record(const ConsumerTarget& record) {
    return pair(wire::ConsumerGroupTargetAssignmentMemberKey{record.group, record.member},
                record.value);
}

record::KeyValue to_record(const ConsumerCurrent& record) {
    return pair(wire::ConsumerGroupCurrentMemberAssignmentKey{record.group, record.member},
                record.value);
}

record::KeyValue to_record(const ConsumerPattern& record) {
    return pair(wire::ConsumerGroupRegularExpressionKey{record.group, record.pattern},
                record.value);
}

record::KeyValue to_record(const StreamsEpoch& record) {
    return pair(wire::StreamsGroupMetadataKey{record.group}, record.value);
}

record::KeyValue to_record(const StreamsTopology& record) {
    return pair(wire::StreamsGroupTopologyKey{record.group}, record.value);
}

record::KeyValue to_record(const StreamsMemberMetadata& record) {
    return pair(wire::StreamsGroupMemberMetadataKey{record.group, record.member}, record.value);
}

record::KeyValue to_record(const StreamsTargetEpoch& record) {
    return pair(wire::StreamsGroupTargetAssignmentMetadataKey{record.group}, record.value);
}

record::KeyValue to_record(const StreamsTarget& record) {
    return pair(wire::StreamsGroupTargetAssignmentMemberKey{record.group, record.member},
                record.value);
}

record::KeyValue to_record(const StreamsCurrent& record) {
    return pair(wire::StreamsGroupCurrentMemberAssignmentKey{record.group, record.member},
                record.value);
}

record::KeyValue to_record(const ShareEpoch& record) {
    return pair(wire::ShareGroupMetadataKey{record.group}, record.value);
}

record::KeyValue to_record(const ShareMemberMetadata& record) {
    return pair(wire::ShareGroupMemberMetadataKey{record.group, record.member}, record.value);
}

record::KeyValue to_record(const ShareTargetEpoch& record) {
    return pair(wire::ShareGroupTargetAssignmentMetadataKey{record.group}, record.value);
}

record::KeyValue to_record(const ShareTarget& record) {
    return pair(wire::ShareGroupTargetAssignmentMemberKey{record.group, record.member},
                record.value);
}

record::KeyValue to_record(const ShareCurrent& record) {
    return pair(wire::ShareGroupCurrentMemberAssignmentKey{record.group, record.member},
                record.value);
}

record::KeyValue to_record(const SharePartitions& record) {
    return pair(wire::ShareGroupStatePartitionMetadataKey{record.group}, record.value);
}

record::KeyValue partition_metadata_tombstone(const std::string& group) {
    return {wire::encode_key(wire::ConsumerGroupPartitionMetadataKey{group}), std::nullopt};
}

record::KeyValue offset_commit_record(const std::string& group, const std::string& topic,
                                      PartitionIndex partition,
                                      const wire::OffsetCommitValue& value) {
    const int version =
        value.expire_timestamp >= 0 ? offset_commit_version_with_expiry : offset_commit_version;
    return {wire::encode_key(wire::OffsetCommitKey{group, topic, partition}),
            wire::encode_versioned(value, version)};
}

record::KeyValue offset_tombstone(const std::string& group, const std::string& topic,
                                  PartitionIndex partition) {
    return {wire::encode_key(wire::OffsetCommitKey{group, topic, partition}), std::nullopt};
}

record::KeyValue group_metadata_record(const std::string& group,
                                       const wire::GroupMetadataValue& value) {
    return {wire::encode_key(wire::GroupMetadataKey{group}),
            wire::encode_versioned(value, group_metadata_version)};
}

record::KeyValue group_tombstone(const std::string& group) {
    return {wire::encode_key(wire::GroupMetadataKey{group}), std::nullopt};
}

Result<GroupRecord> parse_group_record(const Bytes& key, const std::optional<Bytes>& value) {
    wire::Reader reader(key);
    const int kind = reader.int16("kind");
    if (!reader.ok()) return reader.status().error();
    if (kind == legacy_offset_commit_key || kind == wire::OffsetCommitKey::api_key) {
        wire::OffsetCommitKey parsed;
        PABAL_TRY(decode(reader, parsed, 0));
        PABAL_TRY_ASSIGN(auto commit, parse_value<wire::OffsetCommitValue>(value));
        return GroupRecord(OffsetCommit{std::move(parsed.group), std::move(parsed.topic),
                                        parsed.partition, std::move(commit)});
    }
    if (kind == wire::GroupMetadataKey::api_key) {
        wire::GroupMetadataKey parsed;
        PABAL_TRY(decode(reader, parsed, 0));
        PABAL_TRY_ASSIGN(auto metadata, parse_value<wire::GroupMetadataValue>(value));
        return GroupRecord(GroupMetadata{std::move(parsed.group), std::move(metadata)});
    }
    using namespace wire;
    switch (kind) {
        case ConsumerGroupMetadataKey::api_key:
            return parse_of_group<ConsumerEpoch, ConsumerGroupMetadataKey,
                                  ConsumerGroupMetadataValue>(reader, value);
        case ConsumerGroupMemberMetadataKey::api_key:
            return parse_of_member<ConsumerMemberMetadata, ConsumerGroupMemberMetadataKey,
                                   ConsumerGroupMemberMetadataValue>(reader, value);
        case ConsumerGroupTargetAssignmentMetadataKey::api_key:
            return parse_of_group<ConsumerTargetEpoch, ConsumerGroupTargetAssignmentMetadataKey,
                                  ConsumerGroupTargetAssignmentMetadataValue>(reader, value);
        case ConsumerGroupTargetAssignmentMemberKey::api_key:
            return parse_of_member<ConsumerTarget, ConsumerGroupTargetAssignmentMemberKey,
                                   ConsumerGroupTargetAssignmentMemberValue>(reader, value);
        case ConsumerGroupCurrentMemberAssignmentKey::api_key:
            return parse_of_member<ConsumerCurrent, ConsumerGroupCurrentMemberAssignmentKey,
                                   ConsumerGroupCurrentMemberAssignmentValue>(reader, value);
        case ConsumerGroupRegularExpressionKey::api_key: {
            ConsumerGroupRegularExpressionKey parsed;
            PABAL_TRY(decode(reader, parsed, 0));
            PABAL_TRY_ASSIGN(auto matched, parse_value<ConsumerGroupRegularExpressionValue>(value));
            return GroupRecord(ConsumerPattern{std::move(parsed.group_id),
                                               std::move(parsed.regular_expression),
                                               std::move(matched)});
        }
        case StreamsGroupMetadataKey::api_key:
            return parse_of_group<StreamsEpoch, StreamsGroupMetadataKey, StreamsGroupMetadataValue>(
                reader, value);
        case StreamsGroupTopologyKey::api_key:
            return parse_of_group<StreamsTopology, StreamsGroupTopologyKey,
                                  StreamsGroupTopologyValue>(reader, value);
        case StreamsGroupMemberMetadataKey::api_key:
            return parse_of_member<StreamsMemberMetadata, StreamsGroupMemberMetadataKey,
                                   StreamsGroupMemberMetadataValue>(reader, value);
        case StreamsGroupTargetAssignmentMetadataKey::api_key:
            return parse_of_group<StreamsTargetEpoch, StreamsGroupTargetAssignmentMetadataKey,
                                  StreamsGroupTargetAssignmentMetadataValue>(reader, value);
        case StreamsGroupTargetAssignmentMemberKey::api_key:
            return parse_of_member<StreamsTarget, StreamsGroupTargetAssignmentMemberKey,
                                   StreamsGroupTargetAssignmentMemberValue>(reader, value);
        case StreamsGroupCurrentMemberAssignmentKey::api_key:
            return parse_of_member<StreamsCurrent, StreamsGroupCurrentMemberAssignmentKey,
                                   StreamsGroupCurrentMemberAssignmentValue>(reader, value);
        case ShareGroupMetadataKey::api_key:
            return parse_of_group<ShareEpoch, ShareGroupMetadataKey, ShareGroupMetadataValue>(
                reader, value);
        case ShareGroupMemberMetadataKey::api_key:
            return parse_of_member<ShareMemberMetadata, ShareGroupMemberMetadataKey,
                                   ShareGroupMemberMetadataValue>(reader, value);
        case ShareGroupTargetAssignmentMetadataKey::api_key:
            return parse_of_group<ShareTargetEpoch, ShareGroupTargetAssignmentMetadataKey,
                                  ShareGroupTargetAssignmentMetadataValue>(reader, value);
        case ShareGroupTargetAssignmentMemberKey::api_key:
            return parse_of_member<ShareTarget, ShareGroupTargetAssignmentMemberKey,
                                   ShareGroupTargetAssignmentMemberValue>(reader, value);
        case ShareGroupCurrentMemberAssignmentKey::api_key:
            return parse_of_member<ShareCurrent, ShareGroupCurrentMemberAssignmentKey,
                                   ShareGroupCurrentMemberAssignmentValue>(reader, value);
        case ShareGroupStatePartitionMetadataKey::api_key:
            return parse_of_group<SharePartitions, ShareGroupStatePartitionMetadataKey,
                                  ShareGroupStatePartitionMetadataValue>(reader, value);
        default:
            if (value && kind > highest_key_type) return unknown_record_type(kind);
            return GroupRecord(OtherRecord());
    }
}

}  // namespace pabal::group
