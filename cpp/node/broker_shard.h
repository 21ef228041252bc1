// The parts of a node that each shard has for itself. Owned by the node, which calls the functions
// on the shard, step by step for all shards together.
#pragma once

#include <memory>

#include "broker/authorizer.h"
#include "broker/connections.h"
#include "broker/faults/fault_hook.h"
#include "broker/fetch_sessions.h"
#include "broker/share_sessions.h"
#include "node/record_end.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "runtime/membership/isr_changes.h"
#include "runtime/partitions/partitions.h"
#include "runtime/quorum/peers.h"
#include "runtime/replicas/fetchers.h"
#include "runtime/replicas/healer.h"
#include "runtime/shares/shares.h"
#include "runtime/storage/broker_store.h"

namespace pabal::node {

struct BrokerShard {
    // Both pointers outlive this object.
    BrokerShard(io::Ports shard_ports, const metadata::BrokerConfig* node_config,
                const Logger* node_log)
        : ports(std::move(shard_ports)), config(node_config), log(node_log) {}

    void make_parts(runtime::Partitions::Options options, const std::string& cluster_id,
                    const rpc::NodeCredentials& credentials, broker::SharedFaults* shared_faults);
    // Connects each part with its siblings, and creates the parts that depend on that.
    void connect_parts();
    void connect_connections();

    // After Partitions::apply of the same delta.
    void apply(const std::shared_ptr<const metadata::ClusterDelta>& delta,
               const std::shared_ptr<const metadata::ClusterImage>& image);
    // See runtime::BrokerHealth.
    void set_successors(const std::vector<BrokerId>& successors);
    void add_metrics(Metrics* sum);
    io::Task<void> read_faults();
    io::Task<void> carry_out(const broker::Fault* fault);

    // The steps of a shutdown; the node stops its other parts in between.
    io::Task<void> stop_coordinators();
    io::Task<void> stop_replication(bool killed);
    io::Task<void> stop_peers();
    // Ends when the other shards have handled all messages of this one.
    io::Task<void> drain();
    void release();

    io::Ports ports;
    const metadata::BrokerConfig* config;
    const Logger* log;
    io::Siblings<BrokerShard> siblings{this};
    Metrics metrics;
    // Of the partitions that it led at the last scrape; see lag_metrics.h.
    std::map<std::pair<TopicPartition, LeaderEpoch>, RecordEnd> record_ends;

    // In the order of creation; they are destroyed in reverse order.
    std::unique_ptr<runtime::BrokerStore> store;
    std::unique_ptr<runtime::Partitions> partitions;
    std::unique_ptr<runtime::Fetchers> fetchers;
    std::unique_ptr<runtime::Healer> healer;
    std::unique_ptr<runtime::IsrChanges> isr_changes;
    std::unique_ptr<runtime::Peers> peers;
    std::unique_ptr<runtime::GroupCoordinator> groups;
    std::unique_ptr<runtime::TransactionCoordinator> transactions;
    std::unique_ptr<runtime::Shares> shares;
    std::unique_ptr<broker::ShareSessions> share_sessions;  // Used on the first shard.
    std::unique_ptr<broker::FetchSessions> fetch_sessions;
    std::unique_ptr<broker::Context> context;
    std::unique_ptr<broker::Authorizer> authorizer;
    std::unique_ptr<broker::Dispatch> dispatch;
    std::unique_ptr<broker::FaultHook> faults;  // Null unless the node accepts faults.
    std::unique_ptr<broker::Connections> connections;
};

}  // namespace pabal::node
