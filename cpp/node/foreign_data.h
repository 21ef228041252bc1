// Checks a node's directories for data that Kafka has written and pabal does not support. The check
// writes nothing, so Kafka can start again on a directory that pabal has refused. It blocks, so
// call it on the disk pool.
#pragma once

#include "base/result.h"
#include "io/disk.h"
#include "metadata/broker_config.h"
#include "node/stored_metadata.h"

namespace pabal::node {

// Returns an error if the node has a replica of a topic with tiered storage, metadata of a newer
// Kafka, or a dynamic setting that names a security plug-in, or if it is a controller that is still
// migrating from ZooKeeper. Damaged files cause no error here, because the metadata quorum repairs
// or reports them.
Status refuse_foreign_data(io::Disk& disk, const metadata::BrokerConfig& config,
                           const StoredMetadata& stored);

}  // namespace pabal::node
