// Decides which partitions move to another shard. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "io/mailbox.h"

namespace pabal::runtime {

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

// Returns a few moves that clearly relieve the shard `busy`. `loads` is ordered by shard. A
// partition that alone fills its shard stays there, and its neighbours leave.
std::vector<PartitionMove> relieve(io::ShardId busy, std::vector<std::vector<PartitionLoad>> loads);

// Returns the moves that bring all work to the shard with the most. There are none if that shard
// would get more partitions beyond its share than one call of `relieve` takes away.
// `partition_counts` includes the idle partitions of each shard.
std::vector<PartitionMove> gather(const std::vector<std::vector<PartitionLoad>>& loads,
                                  const std::vector<std::size_t>& partition_counts);

}  // namespace pabal::runtime
