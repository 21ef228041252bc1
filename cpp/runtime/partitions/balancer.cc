#include "runtime/partitions/balancer.h"

#include "runtime/partitions/partitions.h"

namespace pabal::runtime {

Balancer::Balancer(Partitions* partitions, const metadata::BrokerConfig& config, Metrics* metrics,
                   const Logger* log)
    : partitions_(partitions),
      interval_(Duration::milliseconds(config.integer("pabal.shards.balance.interval.ms"))),
      least_busy_time_(Duration::microseconds(
          interval_.to_microseconds() * config.integer("pabal.shards.balance.busy.percent") / 100)),
      moves_(&metrics->counter("pabal_partition_moves_total",
                               "Partitions that moved to another shard.")),
      log_(log),
      background_(&partitions->clock()),
      busy_times_(partitions->siblings().count()) {
    if (busy_times_.size() > 1 && interval_ > Duration()) io::detach(run());
}

io::Task<void> Balancer::stop() {
    background_.stop();
    co_await background_.ended();
}

io::Task<std::vector<io::ShardId>> Balancer::find_busy() {
    const auto busy_time = [](Partitions* there) { return there->clock().busy_time(); };
    std::vector<io::ShardId> busy;
    for (io::ShardId shard = 0; shard < busy_times_.size(); ++shard) {
        const Duration total = co_await partitions_->siblings().call(shard, busy_time);
        const Duration used = total - std::exchange(busy_times_[shard], total);
        if (used >= least_busy_time_) busy.push_back(shard);
    }
    co_return busy;
}

io::Task<void> Balancer::run() {
    const BackgroundWork::Running task(&background_);
    const auto& shards = partitions_->siblings();
    bool was_busy = false;
    while (true) {
        const bool slept = co_await background_.sleep(interval_);
        if (!slept) break;
        const auto busy = co_await find_busy();
        // After a quiet time, the first loads are old ones.
        const bool current = std::exchange(was_busy, !busy.empty());
        std::vector<std::vector<PartitionLoad>> loads(shards.count());
        for (io::ShardId shard = 0; was_busy && shard < shards.count(); ++shard) {
            auto taken = co_await shards.call(shard, &Partitions::take_loads);
            loads[shard] = std::move(taken);
        }
        std::vector<PartitionMove> moves;
        for (const io::ShardId shard : busy)
            if (current && moves.empty()) moves = relieve(shard, loads);
        for (const PartitionMove& move : moves) {
            if (background_.stopping()) break;
            const bool moved = co_await partitions_->move(move.id, move.to);
            if (!moved) continue;
            moves_->add();
            log_->debug("moved a partition to another shard",
                        {{"topic_id", move.id.topic.value().text()},
                         {"partition", move.id.partition},
                         {"shard", move.to}});
        }
    }
}

}  // namespace pabal::runtime
