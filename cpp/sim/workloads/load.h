// The state that the clients of a simulation share: the hosts of the brokers, the topics, and
// whether clients may write. Owned by the Simulation. Each client has its own machine, so that its
// links to the brokers can be cut and its clock differs.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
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
    Client(Load& load, std::int32_t id, std::int32_t cluster);

    std::int32_t id() const { return id_; }
    io::Clock& clock() { return process_->clock(); }
    io::Network& network() { return process_->ports().network; }
    io::Ports ports() { return process_->ports(); }
    // `route` finds the right broker for a request; `wire` is for requests that any broker can
    // answer.
    Route& route() { return *routes_[static_cast<std::size_t>(cluster_)]; }
    WireClient& wire() { return route().any(); }
    // The cluster that both of them lead to.
    std::int32_t cluster() const { return cluster_; }
    void turn_to(std::int32_t cluster) { cluster_ = cluster; }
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
    std::vector<std::unique_ptr<Route>> routes_;  // One for each cluster.
    std::int32_t cluster_;
    Prng random_;
};

struct Topic {
    TopicSpec spec;
    TopicId id;
};

class Load {
public:
    Load(Scheduler& scheduler, Network& network, Ledger& ledger, const Scenario& scenario);

    Client& add_client(std::int32_t cluster = 0);
    const std::vector<std::unique_ptr<Client>>& clients() const { return clients_; }
    Partition any_partition(Client& client) const;
    std::vector<Partition> partitions(std::int32_t cluster) const;
    const Topic& topic(const std::string& name) const;
    const std::vector<std::string>& hosts(std::int32_t cluster) const {
        return cluster == 0 ? broker_hosts : linked_hosts;
    }
    std::int32_t cluster_count() const { return linked_hosts.empty() ? 1 : 2; }
    // Returns `skew` for a machine of this run. With two clusters, the wall clocks within each one
    // agree, and those of the second are ahead by up to 100 seconds.
    Skew adjusted(Skew skew, std::int32_t cluster) const;
    // Cuts the connections between the two clusters, in one or both directions.
    void cut_line(Prng& random);

    Scheduler& scheduler;
    Network& network;
    Ledger& ledger;
    const std::vector<std::string> broker_hosts;
    const std::vector<std::string> linked_hosts;  // The brokers of the second cluster, if any.
    // Adds a line to the history of the run.
    std::function<void(const std::string&)> tell;
    std::vector<Topic> topics;
    // False while the logs are read as a whole, and after the death of a single broker until that
    // is done.
    bool may_write = false;
    // The number of requests that change data and have no known result yet.
    int writes_under_way = 0;
    int busy_clients = 0;  // Those of all crews that have not finished.
    // True if some client writes in transactions. The logs are then read with isolation level
    // read_committed, once no transaction is open.
    bool has_transactions = false;
    // Tells clients to begin no new work, but to complete what they have begun.
    bool stopping = false;
    // The run has failed, so clients do not complete their work.
    bool abandoned = false;
    // By cluster: since when its logs have only grown, in the scheduler's time. It is never while
    // an unplanned fail-over or the way back may take away what consumers read there.
    std::array<Instant, 2> steady_since;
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
    // Returns what it is waiting for, as the end of an error message.
    virtual std::string obstacle() const { return ""; }
};

std::unique_ptr<Workload> make_produce(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_consume(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_commit_offsets(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_join_groups(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_delete_groups(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_delete_records(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_change_acls(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_change_topics(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_change_voters(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_operate_links(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_misbehave(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_move_replicas(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_reassign(Load& load, const WorkloadSpec& spec);
std::unique_ptr<Workload> make_share(Load& load, const WorkloadSpec& spec);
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

// Each sends one request for the offset of a group without members.
io::Task<std::optional<Offset>> fetch_offset(Client* client, WireClient* coordinator,
                                             std::string group, Partition partition,
                                             Duration patience);
io::Task<ErrorCode> commit_offset(Client* client, WireClient* coordinator, std::string group,
                                  Partition partition, Offset offset, Duration patience);

// The functions below work on the cluster of their client.

// Creates the topics of the scenario. The error after `patience` names the topic that could not be
// created.
io::Task<Status> create_topics(Load* load, Client* client, std::vector<TopicSpec> specs,
                               Duration patience);
// Each of these makes one attempt.
io::Task<Result<TopicId>> create_and_find(Load* load, Client* client, TopicSpec spec);
io::Task<Result<Offset>> find_high_watermark(Client* client, Partition partition);
io::Task<Result<Content>> read_partition(Load* load, Client* client, Partition partition);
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
