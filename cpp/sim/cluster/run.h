// The common part of all runs: the simulated world, the clients and their workloads, the director,
// which starts faults and observes, and the verdict. LonelyRun and ClusterRun control their
// brokers. One object per run.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/cluster/scenario.h"
#include "sim/cluster/simulation.h"
#include "sim/faults/fault.h"
#include "sim/workloads/load.h"

namespace pabal::sim {

class Run {
public:
    Run(const Scenario& scenario, const SimulationOptions& options);
    virtual ~Run();
    Run(const Run&) = delete;
    Run& operator=(const Run&) = delete;

    Outcome carry_out();

protected:
    static constexpr Duration look_again = Duration::milliseconds(20);

    // Runs everything, from empty disks to the idle cluster at the end.
    virtual io::Task<void> direct() = 0;
    virtual std::uint64_t lives() const = 0;
    // Looks after the brokers between two faults. Returns false once the run has failed.
    virtual io::Task<bool> tend() = 0;
    // Applies a fault to some of the brokers, as `spec` allows.
    virtual io::Task<bool> strike(Fault* fault, const FaultSpec* spec, Duration lasts) = 0;

    bool failed() const { return ledger_.violation().has_value() || !liveness_.empty(); }
    void fail_liveness(const std::string& what);
    void tell(const std::string& what);
    Duration draw(const DurationRange& range);
    // Returns whether a broker may shut itself down, which only disk faults justify.
    bool may_give_up() const;
    // Returns true now and then if the scenario kills brokers during disk operations.
    bool dies_in_recovery();

    // Runs `work` with the reader, a client without a workload.
    io::Task<Status> by_reader(std::function<io::Task<Status>()> work);
    // Does so in each cluster, up to the first error.
    io::Task<Status> in_each_cluster(std::function<io::Task<Status>()> work);
    // Passes the content of every partition to the checkers.
    io::Task<bool> read_all();
    io::Task<bool> make_topics();
    void start_workloads();
    io::Task<void> safety();
    // Waits until every workload has made progress again and then finished.
    io::Task<void> liveness();
    io::Task<bool> rest(Instant deadline);

    const Scenario& scenario_;
    Scheduler scheduler_;
    Network network_;
    sim::Clock director_;
    Ledger ledger_;
    Load load_;
    Prng random_;
    std::vector<std::unique_ptr<Workload>> workloads_;
    Client* reader_ = nullptr;

private:
    static io::Task<void> run_to_end(Run* run, bool* ended);
    static io::Task<void> work_into(std::function<io::Task<Status>()> work,
                                    std::shared_ptr<std::optional<Status>> ended);

    // Returns whether the run has ended; called after every event.
    bool look(bool ended);

    const SimulationOptions options_;
    std::string liveness_;
    std::map<std::string, std::uint64_t> fault_counts_;
    Instant next_progress_;
};

// Returns the clock differences of a broker's machine. `salt` selects the random stream.
Skew broker_skew(const Scheduler& scheduler, const std::string& salt);

std::unique_ptr<Run> make_lonely_run(const Scenario& scenario, const SimulationOptions& options,
                                     const MakeServer& make);
std::unique_ptr<Run> make_cluster_run(const Scenario& scenario, const SimulationOptions& options,
                                      const MakeServer& make);

}  // namespace pabal::sim
