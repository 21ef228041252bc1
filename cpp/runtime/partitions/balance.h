// Decides on which shard a partition begins, and which partitions move to another one. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "io/mailbox.h"

namespace pabal::runtime {

// Deals the partitions of one topic after another out to the shards in turn.
class Dealer {
public:
    Dealer(std::size_t shard_count, std::size_t turn) : counts_(shard_count), turn_(turn) {}

    // Returns the shards of a topic's partitions. If they `may_move`, and one call of `relieve` can
    // spread them, they all begin on the shard that has got the fewest: a single producer costs
    // least there. Other topics are spread evenly. Neighbouring partitions go to the same shard,
    // because consecutive requests for one shard travel together (broker/append_lane.h).
    std::vector<io::ShardId> deal(std::size_t partition_count, bool may_move);

private:
    io::ShardId next_turn() { return turn_++ % counts_.size(); }

    std::vector<std::size_t> counts_;  // Of the partitions that were kept together, by shard.
    std::size_t turn_;
};

// The work that a partition has caused lately, in bytes.
struct PartitionLoad {
    TopicPartition id;
    std::uint64_t bytes = 0;
    bool movable = true;  // A partition stays with its coordinator or share partitions.
};

struct PartitionMove {
    TopicPartition id;
    io::ShardId to;

    bool operator==(const PartitionMove&) const = default;
};

// How hard the shards of a broker work. One shard could easily do all of a light load.
enum class Strain : std::uint8_t { idle, light, moderate, busy };

// `percents` are those of a core, by shard. A shard is busy from `busy_percent` on.
Strain strain_of(const std::vector<std::int64_t>& percents, std::int64_t busy_percent);

// Returns a few moves that clearly relieve the shard `busy`. `loads` is ordered by shard. A
// partition that alone fills its shard stays there, and its neighbours leave.
std::vector<PartitionMove> relieve(io::ShardId busy, std::vector<std::vector<PartitionLoad>> loads);

// Returns the moves that bring all work to the shard with the most. There are none if that shard
// would get more partitions beyond its share than one call of `relieve` takes away.
// `partition_counts` includes the idle partitions of each shard.
std::vector<PartitionMove> gather(const std::vector<std::vector<PartitionLoad>>& loads,
                                  const std::vector<std::size_t>& partition_counts);

}  // namespace pabal::runtime
