// What an operator watches before stopping the next node: how whole the partitions are, and whether
// this node has caught up. Only reads an image of the metadata.
#pragma once

#include <string>

#include "base/metrics.h"

namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
}  // namespace pabal::metadata

namespace pabal::runtime {
class Partitions;
}

namespace pabal::node {

// Adds the gauges for partitions that lack replicas or a leader, and for fenced brokers.
void add_health_metrics(const metadata::BrokerConfig& config, const metadata::ClusterImage& image,
                        Metrics* metrics);

// Returns why this broker cannot stand in for another one yet; empty if it can.
std::string why_broker_is_behind(const metadata::BrokerConfig& config,
                                 const metadata::ClusterImage& image);

// Adds the replicas of one shard that are not whole.
void add_replica_metrics(const runtime::Partitions& partitions, Metrics* metrics);

}  // namespace pabal::node
