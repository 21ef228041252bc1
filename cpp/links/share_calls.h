// Reads and writes the stored state of share partitions as a client of their share coordinators.
// The user needs CLUSTER_ACTION.
#pragma once

#include <vector>

#include "links/cluster_reader.h"
#include "share/state_call.h"

namespace pabal::links {

// Tries each call once, and sets its outcome. The calls are of one group, and all read or all
// write.
io::Task<void> call_share_coordinators(ClusterReader* cluster,
                                       std::vector<share::StateCall>* calls);

}  // namespace pabal::links
