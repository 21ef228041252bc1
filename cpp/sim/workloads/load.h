// The state that the clients of a simulation share: the hosts of the brokers, the topics, and
// whether clients may write. Owned by the Simulation. Each client has its own machine, so that its
// links to the brokers can be cut and its clock differs.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "io/task.h"
#include "sim/checkers/ledger.h"
#include "sim/client/records.h"
#include "sim/client/route.h"
#include "sim/cluster/scenario.h"
#include "sim/machine.h"

namespace pabal::sim {

class Load;

// A simulated client: its machine, its connections and its random numbers.
class Client {
public:
    Client(Load& load, std::int32_t id);

    std::int32_t id() const { return id_; }
    io::Clock& clock() { return process_->clock(); }
    io::Network& network() { return process_->ports().network; }
    io::Ports ports() { return process_->ports(); }
    // `route` finds the right broker for a request; `wire` is for requests that any broker can
    // answer.
    Route& route() { return route_; }
    WireClient& wire() { return route_.any(); }
    Prng& random() { return random_; }
    const std::string& host() const { return machine_.name(); }
    // Runs `body` on the client's shard.
    void run(io::Task<void> body);

    Instant after(Duration duration) { return clock().now() + duration; }
    // Returns a random duration from the range.
    Duration draw(const DurationRange& range);

private:
    std::int32_t id_;
    Machine machine_;
    std::unique_ptr<Process> process_;
    Route route_;
    Prng random_;
};

struct Topic {
    TopicSpec spec;
    TopicId id;
};

class Load {
public:
    Load(Scheduler& scheduler, Network& network, Ledger& ledger,
         std::vector<std::string> broker_hosts);

    Client& add_client();
    const std::vector<std::unique_ptr<Client>>& clients() const { return clients_; }
    Partition any_partition(Prng& random) const;
    const Topic& topic(const std::string& name) const;

    Scheduler& scheduler;
    Network& network;
    Ledger& ledger;
    const std::vector<std::string> broker_hosts;
    std::vector<Topic> topics;
    // False while the logs are read as a whole, and after the death of a single broker until that
    // is done.
    bool may_write = false;
    // The number of requests that change data and have no known result yet.
    int writes_under_way = 0;
    // True if some client writes in transactions. The logs are then read with isolation level
    // read_committed, once no transaction is open.
    bool has_transactions = false;
    // Tells clients to begin no new work, but to complete what they have begun.
    bool stopping = false;
    // The run has failed, so clients do not complete their work.
    bool abandoned = false;
    KnownBatches batches;

private:
    std::vector<std::unique_ptr<Client>> clients_;
};

// A group of clients of one kind.
class Workload {
public:
    virtual ~Workload() = default;
    virtual void start() = 0;
    // Returns how many of its clients are still working.
    virtual int busy() const = 0;
    // Returns a number that grows with every success.
    virtual std::uint64_t progress() const = 0;
    virtual std::string name() const = 0;
};

std::unique_ptr<Workload> make_produce(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_consume(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_commit_offsets(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_join_groups(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_delete_records(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_change_acls(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_change_topics(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_change_voters(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_reassign(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_transact(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_applications(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_streams(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_watch(Load& load, const WorkloadSpec& spec);

// Returns the function that creates workloads of this kind, or null if there is no such kind.
using MakeWorkload = std::unique_ptr<Workload> (*)(Load& load, const WorkloadSpec& spec);
MakeWorkload find_workload(const std::string& kind);

// The metadata quorum as described by one broker.
struct QuorumView {
    BrokerId leader = no_broker;
    LeaderEpoch epoch = no_leader_epoch;
    Offset high_watermark;
    std::size_t holders =
        0;  // Voters and observers that have every record below the high watermark.
    struct Voter {
        BrokerId id;
        DirectoryId directory;
    };
    std::vector<Voter> voters;
};
io::Task<IoResult<QuorumView>> describe_quorum(WireClient* broker, Duration patience);

// Creates the topics of the scenario. The error after `patience` names the topic that could not be
// created.
io::Task<Status> create_topics(Load* load, Client* client, std::vector<TopicSpec> specs,
                               Duration patience);
// Reads every partition from its start to its end and passes the content to the checkers. No client
// may write meanwhile. The error after `patience` names the partition that could not be read.
io::Task<Status> read_everything(Load* load, Client* client, Duration patience);
// Waits until no partition has an open transaction. The error after `patience` names a transaction
// that is still open.
io::Task<Status> await_stable(Load* load, Client* client, Duration patience);
// Sets the levels of the features that the scenario lists.
io::Task<Status> set_features(Client* client, std::map<std::string, std::int16_t> levels,
                              Duration patience);
// Waits until all brokers report that every partition has a leader and all its replicas in sync,
// and agree on the leaders. The error after `patience` says what is missing.
io::Task<Status> await_in_sync(Client* client, Duration patience);

}  // namespace pabal::sim
