// Copies the state of one share group to this cluster: its start offsets, its finished jobs and the
// delivery counts of the others. The two sides are united, so a job that is finished here stays so.
#pragma once

#include <map>
#include <string>

#include "links/group_reader.h"

namespace pabal::links {

using QueueStates = std::map<client::NamedPartition, share::StoredState>;

// Returns the state that has the progress of both below `end`, and keeps the state epoch of `here`.
share::StoredState unite(const share::StoredState& here, const share::StoredState& there,
                         Offset end);
// Returns whether `one` has finished a job that `other` has not.
bool is_ahead(const share::StoredState& one, const share::StoredState& other);
// Returns whether `there` adds anything below `end` to `here`.
bool adds_progress(const share::StoredState& here, const share::StoredState& there, Offset end);

// Stores states for a group without members. `known` are its partitions in this cluster so far.
io::Task<Status> store_queue_states(ClusterReader* home, const SeenCluster* cluster,
                                    std::string group, const SeenQueues* known, QueueStates states);

}  // namespace pabal::links
