// Logs the settings that do not have the effect that they have in Kafka.
#pragma once

#include "base/log.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_delta.h"

namespace pabal::node {

// Logs the settings of this node's file, and the features of the cluster, that have no effect.
void log_ineffective(const metadata::BrokerConfig& config, const metadata::ClusterImage& image,
                     const Logger& log);
// Logs the stored settings of the changed resources that pabal cannot use, each of them once.
void log_unusable_settings(const metadata::BrokerConfig& config,
                           const metadata::ClusterDelta& delta, const metadata::ClusterImage& image,
                           const Logger& log);

}  // namespace pabal::node
