// Watches how busy the shards of a broker are, and moves partitions away from one that stays busy.
// While one shard could easily do all the work, it gathers the partitions in use there: waking
// another thread costs more than a small request. Owned by the node; lives on the first shard.
#pragma once

#include <vector>

#include "base/log.h"
#include "base/metrics.h"
#include "io/mailbox.h"
#include "metadata/broker_config.h"
#include "runtime/partitions/balance.h"
#include "runtime/storage/background_work.h"

namespace pabal::runtime {

class Partitions;

// False if partitions never move, or if every shard always counts as busy.
bool moves_when_busy(const metadata::BrokerConfig& config);

class Balancer {
public:
    // Starts at once. All arguments outlive this object.
    Balancer(Partitions* partitions, const metadata::BrokerConfig& config, Metrics* metrics,
             const Logger* log);
    io::Task<void> stop();

private:
    io::Task<void> run();
    // Returns the percent of a core that each shard has used since the last call.
    io::Task<std::vector<std::int64_t>> take_percents();
    io::Task<std::vector<PartitionMove>> plan();

    Partitions* partitions_;
    Duration interval_;
    std::int64_t busy_percent_;
    Counter* moves_;
    const Logger* log_;
    BackgroundWork background_;
    Instant looked_at_;
    std::vector<Duration> busy_times_;  // By shard, at the last look.
    Strain strain_ = Strain::idle;      // Until the last look.
    Instant gathers_from_;
};

}  // namespace pabal::runtime
