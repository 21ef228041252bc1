// Faults that last while the run demands progress. Other faults end before anything is demanded,
// so they cannot show a server that holds up the cluster for as long as it is sick.
#pragma once

#include <memory>

#include "sim/faults/fault.h"

namespace pabal::sim {

// One server has bad links, a bad disk or a hung shard. The others have to replace it.
std::unique_ptr<Fault> make_sickness();
// All servers have a slow disk, or are paused together. None may be suspended for that.
std::unique_ptr<Fault> make_slow_everywhere();
// Slows one server's syncs. In a scenario without flush.messages, it may not be suspended.
std::unique_ptr<Fault> make_slow_syncs();
// Pauses one server several times, lets it recover, and kills another. The cluster has to go on.
std::unique_ptr<Fault> make_relapses();

}  // namespace pabal::sim
