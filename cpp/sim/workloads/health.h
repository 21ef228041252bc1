// What a cluster has to show while one of its servers is sick.
#pragma once

#include "sim/workloads/load.h"

namespace pabal::sim {

// Watches the cluster for `duration`. Returns an error unless every partition with a spare replica
// commits records, and no two brokers claim to lead one. With `must_rest`, the metadata has to stay
// as it is.
io::Task<Status> watch_health(Load* load, Client* client, BrokerId sick, Duration duration,
                              bool must_rest);

}  // namespace pabal::sim
