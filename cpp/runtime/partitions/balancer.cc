#include "runtime/partitions/balancer.h"

#include <algorithm>

#include "runtime/partitions/partitions.h"

namespace pabal::runtime {
namespace {

// After a burst or a failed move, so that partitions do not move back and forth.
constexpr Duration gathering_pause = Duration::seconds(600);

}  // namespace

bool moves_when_busy(const metadata::BrokerConfig& config) {
    return config.integer("pabal.shards.balance.interval.ms") > 0 &&
           config.integer("pabal.shards.balance.busy.percent") > 0;
}

Balancer::Balancer(Partitions* partitions, const metadata::BrokerConfig& config, Metrics* metrics,
                   const Logger* log)
    : partitions_(partitions),
      interval_(Duration::milliseconds(config.integer("pabal.shards.balance.interval.ms"))),
      busy_percent_(config.integer("pabal.shards.balance.busy.percent")),
      moves_(&metrics->counter("pabal_partition_moves_total",
                               "Partitions that moved to another shard.")),
      log_(log),
      background_(&partitions->clock()),
      looked_at_(partitions->clock().now()),
      busy_times_(partitions->siblings().count()) {
    if (busy_times_.size() > 1 && interval_ > Duration()) io::detach(run());
}

io::Task<void> Balancer::stop() {
    background_.stop();
    co_await background_.ended();
}

io::Task<std::vector<std::int64_t>> Balancer::take_percents() {
    const auto busy_time = [](Partitions* there) { return there->clock().busy_time(); };
    const Instant now = partitions_->clock().now();
    const Duration elapsed = std::max(now - std::exchange(looked_at_, now), interval_);
    std::vector<std::int64_t> percents;
    for (io::ShardId shard = 0; shard < busy_times_.size(); ++shard) {
        const Duration total = co_await partitions_->siblings().call(shard, busy_time);
        const Duration used = total - std::exchange(busy_times_[shard], total);
        percents.push_back(100 * used.to_microseconds() / elapsed.to_microseconds());
    }
    co_return percents;
}

io::Task<std::vector<PartitionMove>> Balancer::plan() {
    const auto& shards = partitions_->siblings();
    const auto percents = co_await take_percents();
    const Strain before = std::exchange(strain_, strain_of(percents, busy_percent_));
    const bool gathers = strain_ == Strain::light && looked_at_ >= gathers_from_;
    std::vector<PartitionMove> moves;
    if (!gathers && strain_ != Strain::busy) co_return moves;
    std::vector<std::vector<PartitionLoad>> loads;
    std::vector<std::size_t> counts;
    for (io::ShardId shard = 0; shard < shards.count(); ++shard) {
        auto taken = co_await shards.call(shard, &Partitions::take_loads);
        const std::size_t count = co_await shards.call(shard, &Partitions::partition_count);
        loads.push_back(std::move(taken));
        counts.push_back(count);
    }
    if (strain_ != before) co_return moves;  // It may not last, and the loads may be old ones.
    if (gathers) co_return gather(loads, counts);
    for (io::ShardId shard = 0; moves.empty() && shard < shards.count(); ++shard)
        if (percents[shard] >= busy_percent_) moves = relieve(shard, loads);
    if (!moves.empty()) gathers_from_ = looked_at_ + gathering_pause;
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
            if (!moved) {
                gathers_from_ = looked_at_ + gathering_pause;
                continue;
            }
            moves_->add();
            log_->debug("moved a partition to another shard",
                        {{"topic_id", move.id.topic.value().text()},
                         {"partition", move.id.partition},
                         {"shard", move.to}});
        }
    }
}

}  // namespace pabal::runtime
