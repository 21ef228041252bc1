// How a partition moves to another shard while it is served. All shards hold new requests for it
// back and wait for those under way; the owner hands it over; all shards learn the new owner and
// let the requests go on. Fetches are not held back, because acknowledgements depend on them: they
// notice the move when they read.

#include <algorithm>

#include "runtime/partitions/directory_moves.h"
#include "runtime/partitions/internal_topics.h"
#include "runtime/partitions/partitions.h"

namespace pabal::runtime {
namespace {

// A move is given up if the partition does not come to rest within this time.
constexpr Duration longest_hold = Duration::milliseconds(50);
// How long a move waits for a flush before it holds requests back.
constexpr Duration longest_preparation = Duration::milliseconds(500);

}  // namespace

std::vector<PartitionLoad> Partitions::take_loads() {
    std::vector<PartitionLoad> loads;
    topics_.each_partition([&](Partition& partition) {
        const std::uint64_t bytes = partition.take_load();
        if (bytes == 0) return;
        const bool stays =
            is_internal_topic(partition.topic_name()) || partition.observers()->pin();
        loads.push_back({partition.id(), bytes, !stays});
    });
    return loads;
}

io::Task<bool> Partitions::move(TopicPartition id, io::ShardId to) {
    if (!route(id)) co_return false;
    co_await siblings_.call(route(id)->shard, &Partitions::prepare_move, id);
    io::Turnstile::Pass pass(&changes_, &clock());
    co_await pass.admitted();
    if (!route(id) || route(id)->shard == to || storage_.background.stopping()) co_return false;
    const io::ShardId from = route(id)->shard;
    const Instant deadline = clock().now() + longest_hold;
    co_await siblings_.call_each(&Partitions::hold, id, deadline);
    std::unique_ptr<MovingPartition> moving;
    // Before the deadline, each shard has returned because its requests have ended.
    if (clock().now() < deadline)
        moving = co_await siblings_.call(from, &Partitions::hand_over, id, deadline);
    if (moving) co_await siblings_.call(to, &Partitions::take_over, id, moving.get());
    const io::ShardId owner = moving ? to : from;
    co_await siblings_.call_each(&Partitions::release, id, owner);
    co_return owner == to;
}

io::Task<void> Partitions::prepare_move(TopicPartition id) {
    const Instant deadline = clock().now() + longest_preparation;
    const auto partition = find(id);
    if (partition && !directory_moves_->involves(*partition))
        co_await partition->detach_from_disk(deadline);
}

io::Task<void> Partitions::hold(TopicPartition id, Instant deadline) {
    Route* held = route(id);
    held->moving = move_under_way_ = true;
    while (held->request_count > 0 && clock().now() < deadline)
        co_await route_unused_.wait(&clock(), deadline);
}

io::Task<std::unique_ptr<MovingPartition>> Partitions::hand_over(TopicPartition id,
                                                                 Instant deadline) {
    const auto partition = find(id);
    if (moved_) moved_(id, false);
    co_await partition->detach_from_disk(deadline);
    std::unique_ptr<MovingPartition> moving;
    const bool is_held = housekeeping_.cleaner().is_cleaning(partition.get()) ||
                         directory_moves_->involves(*partition);
    if (!is_held) moving = partition->hand_over();
    if (!moving) co_return moving;
    topics_.find(id.topic)->partitions[static_cast<std::size_t>(id.partition.value())] = nullptr;
    --partition_count_;
    // The new owner's checkpoints must come after these. A follower that was truncated may only
    // fetch again once that is durable.
    co_await storage_.checkpoints.written();
    if (!moving->leader.leads()) {
        const auto synced = co_await checkpoints_synced();
        static_cast<void>(synced);  // A failure was logged.
    }
    co_return moving;
}

void Partitions::take_over(TopicPartition id, MovingPartition* moving) {
    const auto partition = make_partition(topics_.find(id.topic), id.partition);
    if (partition->directory()->online()) partition->take_over(std::move(*moving));
}

void Partitions::release(TopicPartition id, io::ShardId owner) {
    Route* held = route(id);
    held->shard = owner;
    held->moving = move_under_way_ = false;
    move_ended_.notify_all();
    if (moved_) moved_(id, owner == siblings_.here());
}

}  // namespace pabal::runtime
