// The fetchers of one shard: num.replica.fetchers of them for each leader that it follows.
// Applies metadata after Partitions. Owned by the node; lives on the shard.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "io/task.h"
#include "metadata/cluster_delta.h"
#include "rpc/credentials.h"
#include "runtime/replicas/fetcher.h"

namespace pabal::runtime {

class Fetchers {
public:
    // All arguments outlive this object.
    Fetchers(io::Ports* ports, const metadata::BrokerConfig* config, Partitions* partitions,
             const Logger* log, std::shared_ptr<rpc::Credentials> credentials = nullptr);
    ~Fetchers();
    Fetchers(const Fetchers&) = delete;
    Fetchers& operator=(const Fetchers&) = delete;

    // After Partitions::apply of the same delta.
    void apply(const metadata::ClusterDelta& delta);

    // Leaders that may be dead: their connection was lost after `since` and not opened again.
    std::set<BrokerId> lost_leaders(Instant since) const;

    // To be called before Partitions is stopped. Both end when no fetcher is running.
    io::Task<void> stop();
    io::Task<void> kill();

private:
    using Key = std::pair<BrokerId, std::int32_t>;

    void assign(const TopicPartition& id);
    void withdraw(const TopicPartition& id);
    io::Task<void> end(bool killed);

    io::Ports* ports_;
    std::shared_ptr<rpc::Credentials> credentials_;
    const metadata::BrokerConfig* config_;
    Partitions* partitions_;
    const Logger* log_;
    std::int32_t per_leader_ = 1;
    std::map<Key, std::unique_ptr<Fetcher>> fetchers_;
    std::map<TopicPartition, Fetcher*> assigned_;
    bool stopping_ = false;
};

}  // namespace pabal::runtime
