// Where the replicas of new partitions go: to which brokers, and there to which log directory. The
// brokers are chosen by controller/placer.h, which the controller also uses to add partitions to a
// topic.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/exported.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/result.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::controller {

using Replicas = std::vector<BrokerId>;

// Returns whether the broker is neither fenced nor shutting down, so that it may be in sync and
// lead.
bool is_active(const metadata::ClusterImage& image, BrokerId broker);

// Returns `replication_factor` different brokers for each of the `count` partitions of a new topic.
// Error: INVALID_REPLICATION_FACTOR if there are too few brokers or none is active.
Result<std::vector<Replicas>> place_replicas(const metadata::ClusterImage& image, std::size_t count,
                                             int replication_factor, Prng& random);

// Does the same for a cluster that is only planned: active brokers with these racks, whose ids are
// their indexes. `replication_factor` is between 1 and their number.
PABAL_EXPORTED std::vector<Replicas> plan_replicas(const std::vector<std::string>& racks,
                                                   std::size_t count, int replication_factor,
                                                   std::uint64_t seed);

// Checks whether a registered broker may be named for a new replica.
Status check_not_cordoned(const metadata::ClusterImage& image, BrokerId broker);

// Returns the log directory of a new replica on `broker`: a random one of those that are not
// cordoned. All zero if the broker has not registered any; it then chooses itself.
DirectoryId place_directory(const metadata::ClusterImage& image, BrokerId broker, Prng& random);

// Returns the record of a new partition, whose first active replica leads.
metadata::Record new_partition(const metadata::ClusterImage& image, TopicId topic,
                               std::size_t index, const Replicas& replicas, LeaderEpoch epoch,
                               Prng& random);

}  // namespace pabal::controller
