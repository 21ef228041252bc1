// Copies the state of one share group to this cluster: its start offsets, its finished jobs and the
// delivery counts of the others. The two sides are united, so a job that is finished here stays so.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "links/group_reader.h"

namespace pabal::links {

using QueueStates = std::map<client::NamedPartition, share::StoredState>;

// How the states of one share partition differ.
struct QueueDifference {
    bool exists = false;
    bool is_ahead = false;  // This cluster has finished a job that the source has not.
    std::optional<share::StoredState> progress;  // The write that adds the source's, if it has any.
};

// Progress counts below `end`. Large states are compared on the compute pool.
io::Task<QueueDifference> compare_queue_states(io::Ports* ports, const share::StoredState* here,
                                               const share::StoredState* there, Offset end);

// Writes progress for a group without members. `known` are its partitions in this cluster so far.
io::Task<Status> store_queue_states(ClusterReader* home, const SeenCluster* cluster,
                                    std::string group, const SeenQueues* known, QueueStates states);

}  // namespace pabal::links
