// Watches how busy the shards of a broker are, and moves partitions away from one that stays busy.
// Owned by the node; lives on the first shard.
#pragma once

#include <vector>

#include "base/log.h"
#include "base/metrics.h"
#include "io/mailbox.h"
#include "metadata/broker_config.h"
#include "runtime/storage/background_work.h"

namespace pabal::runtime {

class Partitions;

class Balancer {
public:
    // Starts at once. All arguments outlive this object.
    Balancer(Partitions* partitions, const metadata::BrokerConfig& config, Metrics* metrics,
             const Logger* log);
    io::Task<void> stop();

private:
    io::Task<void> run();
    // Returns the shards that were busy since the last call.
    io::Task<std::vector<io::ShardId>> find_busy();

    Partitions* partitions_;
    Duration interval_;
    Duration least_busy_time_;  // In one interval.
    Counter* moves_;
    const Logger* log_;
    BackgroundWork background_;
    std::vector<Duration> busy_times_;  // By shard, at the last look.
};

}  // namespace pabal::runtime
