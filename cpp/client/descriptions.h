// The arguments and results of Admin.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/result.h"
#include "client/named_partition.h"

namespace pabal::client {

// The answers of all brokers that answered, and an error that names each of the others.
template <class Item>
struct Gathered {
    std::vector<Item> items;
    std::vector<Error> missing;
};

struct NewTopic {
    std::string name;
    std::int32_t partitions = -1;  // -1 for the brokers' default.
    std::int16_t replication_factor = -1;
    std::vector<std::pair<std::string, std::string>> configs;
    // The brokers of each partition; empty to let the controller choose.
    std::vector<std::vector<BrokerId>> replicas;
    bool validate_only = false;
};

struct PartitionDescription {
    PartitionIndex partition;
    BrokerId leader = no_broker;
    LeaderEpoch leader_epoch = no_leader_epoch;
    std::vector<BrokerId> replicas;
    std::vector<BrokerId> isr;
};

// The replicas that may become the leader although they are not in sync, and the last known leader
// (KIP-966).
struct EligibleLeaders {
    PartitionIndex partition;
    std::vector<BrokerId> eligible;
    std::vector<BrokerId> last_known;
};

struct TopicDescription {
    TopicId id;
    std::string name;
    bool internal = false;
    std::vector<PartitionDescription> partitions;
};

// The kinds of resources that have settings, with Kafka's numbers.
enum class ConfigResource : std::int8_t { topic = 2, broker = 4, group = 32 };

// The operations of IncrementalAlterConfigs, with Kafka's numbers (KIP-339).
enum class ConfigOperation : std::int8_t { set, reset, append, subtract };

struct ConfigChange {
    std::string name;
    ConfigOperation operation = ConfigOperation::set;
    std::optional<std::string> value;  // Empty to restore the default.
};

struct ConfigSynonym {
    std::string name;
    std::optional<std::string> value;
    std::int8_t source = 0;
};

struct Config {
    std::string name;
    std::optional<std::string> value;  // Empty if it is secret.
    std::int8_t source = 0;            // As in DescribeConfigs: 1 topic, 2 to 4 broker, 5 default.
    bool read_only = false;
    bool sensitive = false;
    std::vector<ConfigSynonym> synonyms;  // In order of precedence; the first one is in effect.
};

struct PartitionOffset {
    PartitionIndex partition;
    Offset offset;  // -1 if no record has a late enough timestamp.
};

struct GroupListing {
    std::string id;
    std::string type;  // As in GroupDescription; empty from a broker before KIP-848.
    std::string protocol_type;
    std::string state;  // Empty from a broker before KIP-518.
};

struct GroupMember {
    std::string id;
    std::optional<std::string> instance_id;
    std::string client_id;
    std::string host;
    std::vector<NamedPartition> assignment;
    // The remaining fields are for consumer groups only (KIP-848).
    std::vector<NamedPartition> target_assignment;
    std::int32_t epoch = -1;
    bool uses_classic_protocol = false;
};

struct GroupDescription {
    std::string id;
    std::string type;  // "classic", "consumer" (KIP-848), "share" (KIP-932) or "streams".
    std::string state;
    std::string protocol_type;
    std::string assignor;            // Empty if there is none.
    std::int32_t epoch = -1;         // -1 for a classic group, whose generation is not reported.
    std::int32_t target_epoch = -1;  // The group epoch of the target assignment.
    BrokerId coordinator = no_broker;
    std::vector<GroupMember> members;
};

struct CommittedOffset {
    std::string topic;
    PartitionIndex partition;
    Offset offset;
    LeaderEpoch leader_epoch = no_leader_epoch;
};

// The position of a share group in a partition (KIP-932).
struct ShareOffset {
    NamedPartition partition;
    Offset start_offset;  // All earlier records are finished; -1 before the group's first fetch.
    LeaderEpoch leader_epoch = no_leader_epoch;
    std::int64_t lag = -1;  // The records that are not finished; -1 if unknown (KIP-1226).
};

// Consecutive records of a share partition with the same state and delivery count.
struct DeliveryRun {
    Offset first_offset;
    Offset last_offset;
    std::int8_t state = 0;  // 0 available, 1 acquired, 2 acknowledged, 3 archiving, 4 archived.
    std::int16_t delivery_count = 0;
};

// The records of a share partition that were delivered, from its start offset on.
struct Deliveries {
    // False if the runs are those that the share coordinator has stored. They lack acquisitions.
    bool is_live = false;
    std::vector<DeliveryRun> runs;
};

// A listener of a voter in the metadata quorum.
struct RaftEndpoint {
    std::string listener;
    std::string host;
    std::uint16_t port = 0;
};

struct QuorumReplica {
    BrokerId id = no_broker;
    DirectoryId directory;
    Offset log_end_offset;
    std::int64_t last_fetch = -1;      // Milliseconds on the leader's clock; -1 if unknown.
    std::int64_t last_caught_up = -1;  // Also in milliseconds; -1 if unknown.
    std::vector<RaftEndpoint> endpoints;
};

// The metadata quorum, as its leader sees it.
struct QuorumDescription {
    BrokerId leader = no_broker;
    LeaderEpoch leader_epoch = no_leader_epoch;
    Offset high_watermark;
    std::vector<QuorumReplica> voters;
    std::vector<QuorumReplica> observers;
};

struct BrokerDescription {
    BrokerId id = no_broker;
    std::string host;
    std::int32_t port = 0;
    std::optional<std::string> rack;
    bool fenced = false;
};

struct ClusterDescription {
    std::string id;
    // With ZooKeeper, the controller. Otherwise any broker, which forwards to it (KIP-590).
    BrokerId controller = no_broker;
    std::vector<BrokerDescription> brokers;
};

struct FeatureVersions {
    std::string name;
    std::int16_t least = 0;
    std::int16_t most = 0;
};

struct FeatureDescription {
    std::vector<FeatureVersions> finalized;  // In effect in the cluster.
    std::vector<FeatureVersions> supported;  // Supported by the broker that responded.
    std::int64_t epoch = -1;                 // Metadata offset of the last change; -1 if unknown.
};

struct FeatureUpdate {
    std::string name;
    std::int16_t level = 0;  // 0 removes the feature.
    // As in UpdateFeatures: 1 upgrade, 2 safe downgrade, 3 unsafe downgrade.
    std::int8_t upgrade_type = 1;
};

struct PartitionOutcome {
    NamedPartition partition;
    ErrorCode code = ErrorCode::none;
    std::string message;
};

// The new replicas of a partition. Without them, the current reassignment is cancelled.
struct Reassignment {
    NamedPartition partition;
    std::optional<std::vector<BrokerId>> replicas;
};

struct OngoingReassignment {
    NamedPartition partition;
    std::vector<BrokerId> replicas;
    std::vector<BrokerId> adding;
    std::vector<BrokerId> removing;
};

struct ReplicaSize {
    NamedPartition partition;
    std::int64_t bytes = 0;
    std::int64_t offset_lag = 0;
    bool is_future = false;  // It is being copied here from another directory.
};

struct LogDirDescription {
    BrokerId broker = no_broker;
    std::string path;
    ErrorCode code = ErrorCode::none;
    std::int64_t total_bytes = -1;  // Size of the volume; -1 from a broker before KIP-827.
    std::int64_t usable_bytes = -1;
    std::vector<ReplicaSize> replicas;
};

}  // namespace pabal::client
