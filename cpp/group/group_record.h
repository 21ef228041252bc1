// Encodes and parses the records of __consumer_offsets, in the format of Kafka 4.4.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include "base/ids.h"
#include "base/result.h"
#include "record/key_value.h"
#include "wire/records/consumer_group_current_member_assignment_value.h"
#include "wire/records/consumer_group_member_metadata_value.h"
#include "wire/records/consumer_group_metadata_value.h"
#include "wire/records/consumer_group_regular_expression_value.h"
#include "wire/records/consumer_group_target_assignment_member_value.h"
#include "wire/records/consumer_group_target_assignment_metadata_value.h"
#include "wire/records/group_metadata_value.h"
#include "wire/records/offset_commit_value.h"
#include "wire/records/share_group_current_member_assignment_value.h"
#include "wire/records/share_group_member_metadata_value.h"
#include "wire/records/share_group_metadata_value.h"
#include "wire/records/share_group_state_partition_metadata_value.h"
#include "wire/records/share_group_target_assignment_member_value.h"
#include "wire/records/share_group_target_assignment_metadata_value.h"
#include "wire/records/streams_group_current_member_assignment_value.h"
#include "wire/records/streams_group_member_metadata_value.h"
#include "wire/records/streams_group_metadata_value.h"
#include "wire/records/streams_group_target_assignment_member_value.h"
#include "wire/records/streams_group_target_assignment_metadata_value.h"
#include "wire/records/streams_group_topology_value.h"

namespace pabal::group {

record::KeyValue offset_commit_record(const std::string& group, const std::string& topic,
                                      PartitionIndex partition,
                                      const wire::OffsetCommitValue& value);
record::KeyValue offset_tombstone(const std::string& group, const std::string& topic,
                                  PartitionIndex partition);
record::KeyValue group_metadata_record(const std::string& group,
                                       const wire::GroupMetadataValue& value);
record::KeyValue group_tombstone(const std::string& group);

struct OffsetCommit {
    std::string group;
    std::string topic;
    PartitionIndex partition;
    std::optional<wire::OffsetCommitValue> value;  // Missing if the offset was deleted.
};
struct GroupMetadata {
    std::string group;
    std::optional<wire::GroupMetadataValue> value;  // Missing if the group was deleted.
};

// The records of the consumer group protocol (KIP-848). A record without a value is a tombstone.
struct ConsumerEpoch {
    std::string group;
    std::optional<wire::ConsumerGroupMetadataValue> value;
};
struct ConsumerMemberMetadata {
    std::string group;
    std::string member;
    std::optional<wire::ConsumerGroupMemberMetadataValue> value;
};
struct ConsumerTargetEpoch {
    std::string group;
    std::optional<wire::ConsumerGroupTargetAssignmentMetadataValue> value;
};
struct ConsumerTarget {
    std::string group;
    std::string member;
    std::optional<wire::ConsumerGroupTargetAssignmentMemberValue> value;
};
struct ConsumerCurrent {
    std::string group;
    std::string member;
    std::optional<wire::ConsumerGroupCurrentMemberAssignmentValue> value;
};
// The topics that match a regular expression to which members subscribe.
struct ConsumerPattern {
    std::string group;
    std::string pattern;
    std::optional<wire::ConsumerGroupRegularExpressionValue> value;
};
record::KeyValue to_record(const ConsumerEpoch& record);
record::KeyValue to_record(const ConsumerMemberMetadata& record);
record::KeyValue to_record(const ConsumerTargetEpoch& record);
record::KeyValue to_record(const ConsumerTarget& record);
record::KeyValue to_record(const ConsumerCurrent& record);
record::KeyValue to_record(const ConsumerPattern& record);
// Returns the tombstone of a record type that Kafka no longer writes, but still deletes together
// with the group.
record::KeyValue partition_metadata_tombstone(const std::string& group);

// The records of streams groups (KIP-1071). A record without a value is a tombstone.
struct StreamsEpoch {
    std::string group;
    std::optional<wire::StreamsGroupMetadataValue> value;
};
struct StreamsTopology {
    std::string group;
    std::optional<wire::StreamsGroupTopologyValue> value;
};
struct StreamsMemberMetadata {
    std::string group;
    std::string member;
    std::optional<wire::StreamsGroupMemberMetadataValue> value;
};
struct StreamsTargetEpoch {
    std::string group;
    std::optional<wire::StreamsGroupTargetAssignmentMetadataValue> value;
};
struct StreamsTarget {
    std::string group;
    std::string member;
    std::optional<wire::StreamsGroupTargetAssignmentMemberValue> value;
};
struct StreamsCurrent {
    std::string group;
    std::string member;
    std::optional<wire::StreamsGroupCurrentMemberAssignmentValue> value;
};
record::KeyValue to_record(const StreamsEpoch& record);
record::KeyValue to_record(const StreamsTopology& record);
record::KeyValue to_record(const StreamsMemberMetadata& record);
record::KeyValue to_record(const StreamsTargetEpoch& record);
record::KeyValue to_record(const StreamsTarget& record);
record::KeyValue to_record(const StreamsCurrent& record);
using StreamsRecord = std::variant<StreamsEpoch, StreamsTopology, StreamsMemberMetadata,
                                   StreamsTargetEpoch, StreamsTarget, StreamsCurrent>;

// The records of share groups (KIP-932). A record without a value is a tombstone.
struct ShareEpoch {
    std::string group;
    std::optional<wire::ShareGroupMetadataValue> value;
};
struct ShareMemberMetadata {
    std::string group;
    std::string member;
    std::optional<wire::ShareGroupMemberMetadataValue> value;
};
struct ShareTargetEpoch {
    std::string group;
    std::optional<wire::ShareGroupTargetAssignmentMetadataValue> value;
};
struct ShareTarget {
    std::string group;
    std::string member;
    std::optional<wire::ShareGroupTargetAssignmentMemberValue> value;
};
struct ShareCurrent {
    std::string group;
    std::string member;
    std::optional<wire::ShareGroupCurrentMemberAssignmentValue> value;
};
struct SharePartitions {
    std::string group;
    std::optional<wire::ShareGroupStatePartitionMetadataValue> value;
};
record::KeyValue to_record(const ShareEpoch& record);
record::KeyValue to_record(const ShareMemberMetadata& record);
record::KeyValue to_record(const ShareTargetEpoch& record);
record::KeyValue to_record(const ShareTarget& record);
record::KeyValue to_record(const ShareCurrent& record);
record::KeyValue to_record(const SharePartitions& record);
using ShareRecord = std::variant<ShareEpoch, ShareMemberMetadata, ShareTargetEpoch, ShareTarget,
                                 ShareCurrent, SharePartitions>;

// A record of a type that this broker ignores.
struct OtherRecord {};

using GroupRecord = std::variant<OtherRecord, OffsetCommit, GroupMetadata, ConsumerEpoch,
                                 ConsumerMemberMetadata, ConsumerTargetEpoch, ConsumerTarget,
                                 ConsumerCurrent, ConsumerPattern, StreamsRecord, ShareRecord>;

// The message of an error names the malformed field.
Result<GroupRecord> parse_group_record(const Bytes& key, const std::optional<Bytes>& value);

}  // namespace pabal::group
