// What a cluster has to show while one of its servers is sick.
#pragma once

#include "sim/workloads/load.h"

namespace pabal::sim {

// Watches the cluster for `duration`. Returns an error unless every replicated partition commits
// records, the metadata stays as it is, and `sick` names no outdated leader as itself.
io::Task<Status> watch_health(Load* load, Client* client, BrokerId sick, Duration duration);

}  // namespace pabal::sim
