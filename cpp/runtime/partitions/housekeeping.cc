#include "runtime/partitions/housekeeping.h"

#include <algorithm>

#include "io/gate.h"
#include "metadata/broker_config.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/topics.h"

namespace pabal::runtime {
namespace {

// After the start, so that it is not in the way of the first clients.
constexpr Duration first_retention_check = Duration::seconds(30);

}  // namespace

Housekeeping::Housekeeping(const PartitionContext* context, const metadata::BrokerConfig* config,
                           const Topics* topics)
    : storage_(context->storage),
      config_(config),
      topics_(topics),
      replica_lag_max_(context->replica_lag_max),
      cleaner_(context, config, topics) {}

void Housekeeping::start() {
    io::detach(apply_retention());
    if (cleaner_.siblings.on_first() && config_->boolean("log.cleaner.enable"))
        io::detach(cleaner_.run());
    io::detach(check_followers());
    io::detach(save_high_watermarks());
}

io::Task<void> Housekeeping::apply_retention() {
    const BackgroundWork::Running task(&storage_->background);
    const auto interval =
        Duration::milliseconds(config_->integer("log.retention.check.interval.ms"));
    auto wait = std::min(interval, first_retention_check);
    while (true) {
        const bool slept = co_await storage_->background.policy_sleep(wait);
        if (!slept) break;
        wait = interval;
        const auto partitions = topics_->partitions();
        int touched = 0;
        for (const auto& partition : partitions) {
            if (++touched % partitions_per_turn == 0) {
                io::Turn turn(storage_->ports->clock);
                co_await turn;
            }
            // Retention may roll the active segment.
            io::Turnstile::Pass pass(partition->writers(), &storage_->ports->clock);
            co_await pass.admitted();
            if (storage_->background.stopping()) break;
            partition->apply_retention();
        }
    }
}

// A follower that has stopped to fetch causes no event: only time shows it.
io::Task<void> Housekeeping::check_followers() {
    const BackgroundWork::Running task(&storage_->background);
    const auto interval =
        Duration::milliseconds(std::max<std::int64_t>(replica_lag_max_.to_milliseconds() / 2, 1));
    while (true) {
        const bool slept = co_await storage_->background.sleep(interval);
        if (!slept) break;
        topics_->each_partition([](Partition& partition) { partition.check_followers(); });
    }
}

io::Task<void> Housekeeping::save_high_watermarks() {
    const BackgroundWork::Running task(&storage_->background);
    const auto interval =
        Duration::milliseconds(config_->integer("replica.high.watermark.checkpoint.interval.ms"));
    while (true) {
        const bool slept = co_await storage_->background.sleep(interval);
        if (!slept) break;
        topics_->each_partition([](Partition& partition) { partition.save_high_watermark(); });
    }
}

}  // namespace pabal::runtime
