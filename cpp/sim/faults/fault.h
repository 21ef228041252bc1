// The faults of the safety phase. Each kind occurs from time to time, lasts a while and ends; a
// broker that dies is restarted. Awaited on the director's shard, one fault at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/prng.h"
#include "io/task.h"
#include "sim/cluster/broker.h"
#include "sim/cluster/scenario.h"
#include "sim/workloads/load.h"

namespace pabal::sim {

// Everything that a fault can influence.
struct Stage {
    Scheduler& scheduler;
    Network& network;
    Clock& clock;                  // The director's clock.
    std::vector<Broker*> brokers;  // All of them.
    std::vector<Broker*> struck;   // The brokers that this fault affects, drawn anew each time.
    Load& load;
    Prng& random;
    // Cleans up and restarts the affected brokers that have died; in a run with one broker, its
    // logs are read then. Returns false once the run is over.
    std::function<io::Task<bool>()> revive;
    // Does the same with a clean shutdown first.
    std::function<io::Task<bool>()> restart;
    // For runs with several brokers only: sets whether a broker stays down, and shuts one down
    // cleanly.
    std::function<void(Broker*, bool held)> hold;
    std::function<io::Task<bool>(Broker*)> stop;
    // Waits until all brokers are up and in sync; the run fails if that takes too long.
    std::function<io::Task<bool>()> settle;
    // Watches the cluster for a while; the run fails unless it works despite `sick`.
    std::function<io::Task<bool>(Broker* sick, Duration, bool must_rest)> demand_health;
    std::function<void(const std::string& what)> fail;
};

class Fault {
public:
    virtual ~Fault() = default;
    // Runs the fault for at most `duration`. Returns false once the run is over.
    virtual io::Task<bool> strike(Stage* stage, Duration duration) = 0;
};

// Returns null for an unknown kind.
std::unique_ptr<Fault> make_fault(const std::string& kind);

io::Task<void> wait(io::Clock* clock, Duration duration);

}  // namespace pabal::sim
