// The broker from which a Fetcher copies, and the rules that depend on who it is: the leader of a
// follower's partitions, or a leader in the source cluster of a link. Owned by its fetcher.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "rpc/connection.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/replication_quota.h"

namespace pabal::metadata {
class BrokerConfig;
}

namespace pabal::runtime {

class Partitions;

class FetchPeer {
public:
    struct Options {
        BrokerId broker;
        std::string link;  // Empty within this cluster.
        std::string client_id;
        BrokerId replica_id = no_broker;  // This broker, unless it fetches as a consumer.
        Duration wait;                    // How long a fetch waits for records.
        Duration longest_wait;     // The same at most, while the peer is slow to read its records.
        Duration connect_timeout;  // For the TCP connection alone.
    };

    explicit FetchPeer(Options chosen) : options(std::move(chosen)) {}
    virtual ~FetchPeer() = default;

    virtual std::optional<io::Address> address() const = 0;
    virtual std::shared_ptr<rpc::Credentials> credentials() const = 0;
    // Checks that a new connection has reached the peer.
    virtual io::Task<Status> verify(rpc::Connection* connection, Instant deadline) const = 0;
    // Returns the peer's leader epoch if the partition is to be fetched from it now.
    virtual std::optional<LeaderEpoch> epoch_for(const Partition& partition) const = 0;
    // Returns the quota that the partition's bytes count for, or null.
    virtual ReplicationQuota* quota(const Partition& partition) const = 0;
    // Returns the step to take instead of `step`.
    virtual replication::FollowerStep restrain(Partition&, replication::FollowerStep step) = 0;
    virtual ReplicateOutcome append(Partition& partition, const Bytes& batches,
                                    const replication::LeaderAnswer& answer) = 0;
    // The peer has answered a fetch in a new leader epoch without naming the partition.
    virtual void unchanged(Partition&) {}
    // The partition could not be fetched.
    virtual void failed(Partition&, std::string_view /*why*/) {}

    const Options options;
};

// What a broker knows about the source of a link. Immutable; shared by all shards.
struct LinkSource {
    struct Leader {
        BrokerId broker;
        LeaderEpoch epoch;
        bool operator==(const Leader&) const = default;
    };
    bool operator==(const LinkSource&) const = default;

    std::string cluster_id;
    std::shared_ptr<rpc::Credentials> credentials;
    std::shared_ptr<ReplicationQuota> quota;
    std::map<BrokerId, io::Address> addresses;
    std::map<TopicPartition, Leader> leaders;
};

// One shard's view of a link.
struct LinkOfShard {
    std::shared_ptr<const LinkSource> source;
    std::function<void()> refresh;  // Asks for a newer `source`.

    // Returns the leader to fetch from, if this broker copies the partition now.
    const LinkSource::Leader* leader_for(const Partition& partition) const;
};

// All pointers outlive the result. `number` distinguishes the fetchers of one broker.
std::unique_ptr<FetchPeer> leader_peer(const metadata::BrokerConfig* config, Partitions* partitions,
                                       BrokerId leader, std::int32_t number,
                                       rpc::NodeCredentials credentials);
std::unique_ptr<FetchPeer> source_peer(const std::string& name, const LinkOfShard* link,
                                       BrokerId leader);

}  // namespace pabal::runtime
