// How many replicas a cluster keeps if a topic does not say: what a new cluster stores, and how the
// stored min.insync.replicas follows the nodes' files. Pure.
// See docs/decisions/0084-a-record-is-on-a-disk-or-on-two-machines.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::controller {

// Adds to the first records of a cluster with three or more controllers the defaults of three
// replicas and a minimum of two, as far as the founder's file leaves them open.
void replicate_new_cluster(const metadata::BrokerConfig& config, std::size_t voter_count,
                           std::vector<metadata::Record>& records);

// Returns the replication factor of a topic that asks for the default. One that the cluster has
// stored gives way if there are fewer brokers.
int default_replica_count(const metadata::BrokerConfig& config,
                          const metadata::ClusterImage& image);

// Nodes register this feature, whose highest level is the min.insync.replicas of their files. It is
// never finalized, so Kafka ignores it.
inline constexpr const char* file_minimum = "pabal.min.insync.replicas";
std::int16_t minimum_in(const metadata::BrokerConfig& config);

// If `records` register a node whose file has a higher minimum than at its last start, adds those
// that raise the cluster-wide value to it.
void follow_raised_minimum(const metadata::ClusterImage& image,
                           std::vector<metadata::Record>& records);

}  // namespace pabal::controller
