// Everything through which a shard reaches the outside world. The ports are implemented for
// operating systems (os/, kv/) and by the simulator (sim/); the same contract tests run against
// both.
#pragma once

#include <functional>
#include <memory>

#include "base/prng.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/network.h"
#include "io/store.h"

namespace pabal::io {

struct Ports {
    Clock& clock;
    Network& network;
    Disk& disk;
    Prng random;  // Each user forks its own generator from it.
    // Opens the store in a directory, when it is first needed. Blocks.
    std::function<IoResult<std::unique_ptr<Store>>(const std::string& directory)> open_store;
    // Like Disk::run, for work that needs the processor for long. It never waits behind a disk.
    std::function<Task<void>(std::function<void()> work)> compute;
    // Such work calls this often, so that threads that wait for its core can run. May be null.
    void (*give_way)() = nullptr;
};

}  // namespace pabal::io
