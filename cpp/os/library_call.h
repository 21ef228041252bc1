// Calls a library that waits for another host and cannot be cancelled. The call gets a thread of
// its own, for which nothing waits after the deadline: the shard may end before it.
#pragma once

#include <functional>

#include "base/result.h"
#include "io/clock.h"
#include "io/condition.h"
#include "os/power.h"

namespace pabal::os {

// The wait also ends when `changed`, which belongs to `shard`, is notified after the power was cut.
io::Task<IoStatus> call_on_own_thread(io::Clock* shard, io::Condition* changed, const Power* power,
                                      std::function<void()> call, Instant deadline);

}  // namespace pabal::os
