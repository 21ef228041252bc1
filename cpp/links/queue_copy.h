// Copies the state of one share group to this cluster: its start offsets, its finished jobs and the
// delivery counts of the others. The two sides are united, so a job that is finished here stays so.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "links/group_reader.h"

namespace pabal::links {

using QueueStates = std::map<client::NamedPartition, share::StoredState>;

// Returns the one form that all states with the same progress have. The next two functions need it.
share::StoredState normal_form(const share::StoredState& state);
// Returns whether `here` has finished a job that `there` has not.
bool is_ahead(const share::StoredState& here, const share::StoredState& there);
// Returns the write that adds the progress of `there` below `end` to `here`, if that changes it.
std::optional<share::StoredState> progress_to_add(const share::StoredState& here,
                                                  const share::StoredState& there, Offset end);

// Writes progress for a group without members. `known` are its partitions in this cluster so far.
io::Task<Status> store_queue_states(ClusterReader* home, const SeenCluster* cluster,
                                    std::string group, const SeenQueues* known, QueueStates states);

}  // namespace pabal::links
