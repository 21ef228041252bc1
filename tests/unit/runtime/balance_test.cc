#include "runtime/partitions/balance.h"

#include <gtest/gtest.h>

namespace pabal::runtime {
namespace {

TopicPartition numbered_partition(int index) {
    return {TopicId(), PartitionIndex(index)};
}

// Numbers the partitions from 0 on, and returns the number and the new shard of those that leave
// shard 0.
using Moves = std::vector<std::pair<int, io::ShardId>>;
Moves moves_for(const std::vector<std::vector<std::uint64_t>>& bytes, bool movable = true) {
    std::vector<std::vector<PartitionLoad>> loads;
    int next = 0;
    for (const auto& shard : bytes) {
        loads.emplace_back();
        for (const auto each : shard)
            loads.back().push_back({numbered_partition(next++), each, movable});
    }
    Moves moves;
    for (const auto& move : relieve(0, loads))
        moves.emplace_back(move.id.partition.value(), move.to);
    return moves;
}

TEST(Balance, the_neighbours_of_a_hot_partition_leave) {
    EXPECT_EQ(moves_for({{1000, 2, 1}, {}}), (Moves{{1, 1}, {2, 1}}));
}

TEST(Balance, hot_partitions_spread_over_the_idle_shards) {
    EXPECT_EQ(moves_for({{100, 100, 100}, {5}, {}}), (Moves{{0, 2}, {1, 1}}));
}

TEST(Balance, nothing_moves_without_a_clear_gain) {
    EXPECT_EQ(moves_for({{100, 10, 10}, {100}}), Moves());
    EXPECT_EQ(moves_for({{100, 100}, {100}}), Moves());
    EXPECT_EQ(moves_for({{10}, {100}}), Moves());
}

TEST(Balance, partitions_of_coordinators_stay) {
    EXPECT_EQ(moves_for({{100, 100}, {}}, false), Moves());
}

}  // namespace
}  // namespace pabal::runtime
