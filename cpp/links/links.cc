#include "links/links.h"

#include <algorithm>

#include "runtime/partitions/partitions.h"

namespace pabal::links {

void Links::apply(const metadata::ClusterImage& image) {
    if (closed_) return;
    auto links = metadata::links_in(image);
    std::erase_if(watches_, [&](const auto& entry) {
        const bool is_gone = !links.contains(entry.first);
        if (is_gone) entry.second->close();
        return is_gone;
    });
    for (auto& [name, settings] : links) {
        auto& watch = watches_[name];
        const bool is_new = !watch;
        if (is_new) watch = std::make_shared<Watch>(&broker_, name);
        watch->configure(std::move(settings));
        if (is_new) tasks_.start(watch->run());
    }
}

void Links::close() {
    closed_ = true;
    for (const auto& [name, watch] : std::exchange(watches_, {})) watch->close();
}

io::Task<std::vector<PartitionStatus>> Links::partitions() {
    std::vector<PartitionStatus> statuses;
    std::vector<PartitionStatus>* into = &statuses;
    io::Turnstile::Pass no_moves(broker_.partitions->changes(), &broker_.ports->clock);
    co_await no_moves.admitted();
    const auto& shards = broker_.partitions->siblings();
    for (io::ShardId shard = 0; shard < shards.count(); ++shard)
        co_await shards.call(shard, &add_partition_statuses, into);
    co_return statuses;
}

io::Task<StatusEntries> Links::status() {
    const auto statuses = co_await partitions();
    const Instant now = broker_.ports->clock.now();
    // The first entry also tells pabal from Kafka, which ignores the key.
    const auto& image = broker_.partitions->image();
    if (!image) co_return StatusEntries();
    StatusEntries entries{{"broker", "metadata.offset=" + std::to_string(image->offset().value())}};
    describe_topics(*image, &entries);
    for (const auto& [name, watch] : watches_) {
        describe(name, watch->sighting(), now, &entries);
        watch->wake(true);
    }
    for (const PartitionStatus& partition : statuses) describe(partition, now, &entries);
    StatusEntries* into = &entries;
    io::Turnstile::Pass no_moves(broker_.partitions->changes(), &broker_.ports->clock);
    co_await no_moves.admitted();
    const auto& shards = broker_.partitions->siblings();
    for (io::ShardId shard = 0; shard < shards.count(); ++shard)
        co_await shards.call(shard, &describe_compacted, into);
    co_return entries;
}

io::Task<StatusEntries> Links::inventories() {
    StatusEntries entries;
    for (const auto& [name, watch] : watches_) {
        if (watch->sighting().coordinates)
            describe(name, watch->sighting().inventory, broker_.ports->clock.now(), &entries);
        watch->renew_inventory();
    }
    co_return entries;
}

io::Task<void> Links::add_metrics(Metrics* metrics, bool names_topics) {
    if (watches_.empty()) co_return;
    for (const auto& [name, watch] : watches_) {
        const Sighting& seen = watch->sighting();
        const auto is_problem = [](const auto& each) {
            return each.second.kind == Finding::Kind::problem;
        };
        metrics
            ->gauge("pabal_link_problems", "Sources, topics and groups that cannot be followed.",
                    {{"link", name}})
            .set(!seen.problem.empty() + std::ranges::count_if(seen.topics, is_problem) +
                 std::ranges::count_if(seen.groups, is_problem));
    }
    auto statuses = co_await partitions();
    if (!names_topics) {
        for (PartitionStatus& each : statuses) each.topic.clear();
    }
    add_lag_metrics(statuses, metrics);
}

}  // namespace pabal::links
