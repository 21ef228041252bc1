#include "runtime/partitions/balancer.h"

#include <algorithm>
#include <numeric>

#include "runtime/partitions/partitions.h"

namespace pabal::runtime {
namespace {

// Limits for the time of all shards together, in percent of the time of one busy shard. The margin
// of a light load keeps gathered partitions from leaving again.
constexpr std::int64_t idle_percent = 4;
constexpr std::int64_t light_percent = 80;

Duration percent_of(Duration whole, std::int64_t percent) {
    return Duration::microseconds(whole.to_microseconds() * percent / 100);
}

}  // namespace

Balancer::Balancer(Partitions* partitions, const metadata::BrokerConfig& config, Metrics* metrics,
                   const Logger* log)
    : partitions_(partitions),
      interval_(Duration::milliseconds(config.integer("pabal.shards.balance.interval.ms"))),
      least_busy_time_(percent_of(interval_, config.integer("pabal.shards.balance.busy.percent"))),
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

io::Task<std::vector<Duration>> Balancer::take_busy_times() {
    const auto busy_time = [](Partitions* there) { return there->clock().busy_time(); };
    std::vector<Duration> used;
    for (io::ShardId shard = 0; shard < busy_times_.size(); ++shard) {
        const Duration total = co_await partitions_->siblings().call(shard, busy_time);
        used.push_back(total - std::exchange(busy_times_[shard], total));
    }
    co_return used;
}

io::Task<std::vector<PartitionMove>> Balancer::plan() {
    const auto& shards = partitions_->siblings();
    const Duration idle = percent_of(least_busy_time_, idle_percent);
    const auto used = co_await take_busy_times();
    const Duration total = std::reduce(used.begin(), used.end());
    const Duration before = std::exchange(last_total_, total);
    std::vector<PartitionMove> moves;
    if (total < idle) co_return moves;
    std::vector<std::vector<PartitionLoad>> loads;
    std::vector<std::size_t> counts;
    for (io::ShardId shard = 0; shard < shards.count(); ++shard) {
        auto taken = co_await shards.call(shard, &Partitions::take_loads);
        const std::size_t count = co_await shards.call(shard, &Partitions::partition_count);
        loads.push_back(std::move(taken));
        counts.push_back(count);
    }
    if (before < idle) co_return moves;  // After an idle time, the first loads are old ones.
    if (std::max(before, total) < percent_of(least_busy_time_, light_percent))
        co_return gather(loads, counts);
    for (io::ShardId shard = 0; moves.empty() && shard < shards.count(); ++shard)
        if (used[shard] >= least_busy_time_) moves = relieve(shard, loads);
    co_return moves;
}

io::Task<void> Balancer::run() {
    const BackgroundWork::Running task(&background_);
    while (true) {
        const bool slept = co_await background_.sleep(interval_);
        if (!slept) break;
        const auto moves = co_await plan();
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
