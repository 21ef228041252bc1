// one-shard-per-partition: at any time, at most one shard of a broker has a partition's log.
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class OneShardPerPartition final : public Checker {
public:
    const char* invariant() const override { return "one-shard-per-partition"; }

    void log_taken(BrokerId broker, const TopicPartition& partition, std::size_t shard) override {
        const auto [owner, first] = owners_.emplace(std::pair(broker, partition), shard);
        if (first) return;
        violated("shards " + std::to_string(owner->second) + " and " + std::to_string(shard) +
                 " of broker " + std::to_string(broker.value()) + " both own partition " +
                 std::to_string(partition.partition.value()) + " of topic " +
                 partition.topic.value().text());
    }

    void log_released(BrokerId broker, const TopicPartition& partition) override {
        owners_.erase({broker, partition});
    }

private:
    std::map<std::pair<BrokerId, TopicPartition>, std::size_t> owners_;
};

}  // namespace

std::unique_ptr<Checker> make_one_shard_per_partition() {
    return std::make_unique<OneShardPerPartition>();
}

}  // namespace pabal::sim
