// Decides which partitions move from a busy shard to the others. Pure.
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

}  // namespace pabal::runtime
