// Looks in a node's directories for what Kafka has left there and pabal does not understand. Only
// reads, so that Kafka finds a refused directory as it was. Blocks; for the disk pool.
#pragma once

#include "base/result.h"
#include "io/disk.h"
#include "metadata/broker_config.h"
#include "node/stored_metadata.h"

namespace pabal::node {

// Refuses a replica of a tiered topic, metadata of a later Kafka, a stored security plug-in, and a
// controller that is still migrating from ZooKeeper. Damage is no reason: the metadata quorum heals
// or reports it.
Status refuse_foreign_data(io::Disk& disk, const metadata::BrokerConfig& config,
                           const StoredMetadata& stored);

}  // namespace pabal::node
