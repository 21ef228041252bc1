// The features of Kafka 4.4 and the levels that this version of pabal supports.
#pragma once

#include <array>
#include <map>
#include <string>
#include <string_view>

#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::metadata {

struct SupportedFeature {
    std::string_view name;
    VersionRange versions;
};

// The levels of metadata.version from which controllers register, group.version exists, and
// partitions can have eligible leader replicas.
inline constexpr std::int16_t controller_registration_level = 15;  // 3.7-IV0
inline constexpr std::int16_t group_feature_level = 22;            // 4.0-IV0
inline constexpr std::int16_t eligible_replicas_level = 23;        // 4.0-IV1

// The consumer group protocol (KIP-848).
inline constexpr std::string_view group_feature = "group.version";
inline constexpr std::int16_t group_version = 1;
// Share groups (KIP-932), and their dead letters (KIP-1191).
inline constexpr std::string_view share_feature = "share.version";
inline constexpr std::int16_t share_version_with_dead_letters = 2;
// Streams groups (KIP-1071).
inline constexpr std::string_view streams_feature = "streams.version";
inline constexpr std::int16_t streams_version = 1;
// Transactions that increase the producer epoch each time they end, and learn about their
// partitions from the partitions themselves (KIP-890).
inline constexpr std::int16_t transaction_version = 2;

// Selects static voters of the metadata quorum, or voters stored in its log (KIP-853). Control
// records of the log hold its level.
inline constexpr std::string_view kraft_version_feature = "kraft.version";

// Enables eligible leader replicas: former in-sync replicas that have all committed records
// (KIP-966).
inline constexpr std::string_view eligible_leaders_feature = "eligible.leader.replicas.version";
inline constexpr std::int16_t eligible_leaders_version = 1;

// Ordered by name.
inline constexpr std::array<SupportedFeature, 7> supported_features() {
    return {{{eligible_leaders_feature, {0, eligible_leaders_version}},
             {group_feature, {0, group_version}},
             {kraft_version_feature, {0, 1}},
             {"metadata.version", {lowest_metadata_version, highest_metadata_version}},
             {share_feature, {0, share_version_with_dead_letters}},
             {streams_feature, {0, streams_version}},
             {"transaction.version", {0, transaction_version}}}};
}

// Returns 0 for a feature that is not listed above.
std::int16_t highest_level_of(std::string_view feature);
// Returns UNSUPPORTED_VERSION if the cluster has finalized a level that is not listed above.
Status check_features(const ClusterImage& image);

// Brokers register this feature too, which is never finalized. Unlike a tagged field, it survives
// Kafka's controllers and snapshots.
inline constexpr SupportedFeature pabal_feature{"pabal.version", {0, 1}};
// Also true for pabal 0.3 and older. Invariant: kafka-is-an-older-pabal.
bool may_be_kafka(const BrokerImage& broker);

// Returns UNSUPPORTED_VERSION if the consumer group protocol is switched off. A cluster that is
// older than group.version has the protocol, unless one of its brokers is that old too.
Status check_group_feature(const ClusterImage& image);

}  // namespace pabal::metadata
