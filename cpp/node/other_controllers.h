// Tells a controller that is alone from one that belongs to a quorum, by its settings. Only the
// first may found a cluster on an empty disk without being told to.
#pragma once

#include "metadata/broker_config.h"

namespace pabal::node {

struct NodeOptions;

// Returns true for a controller without static voters whose bootstrap servers include other nodes.
// Blocks on DNS.
bool names_other_controllers(const metadata::BrokerConfig& config, const NodeOptions& options);

}  // namespace pabal::node
