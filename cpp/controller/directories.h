// Handles AssignReplicasToDirs (KIP-858): a broker reports the log directories of its replicas, so
// that the controller knows which replicas are lost when a directory fails. Pure.
#pragma once

#include "controller/outcome.h"
#include "wire/assign_replicas_to_dirs.h"

namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
}  // namespace pabal::metadata

namespace pabal::controller {

// The metadata version 3.7-IV2. Before that, partitions have no directories.
inline constexpr std::int16_t first_level_with_directories = 17;

// Stores the reported directories. A replica in a directory that the broker has lost is no longer
// in sync, as if the broker had left the partition. Each partition succeeds or fails on its own.
Outcome<wire::AssignReplicasToDirsResponse> assign_directories(
    const wire::AssignReplicasToDirsRequest& request, const metadata::BrokerConfig& config,
    const metadata::ClusterImage& image);

}  // namespace pabal::controller
