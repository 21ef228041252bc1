#include "runtime/partitions/balance.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace pabal::runtime {
namespace {

TopicPartition numbered_partition(int index) {
    return {TopicId(), PartitionIndex(index)};
}

using Moves = std::vector<std::pair<int, io::ShardId>>;
using Work = std::vector<std::vector<std::uint64_t>>;

// Numbers the partitions from 0 on.
std::vector<std::vector<PartitionLoad>> loads_of(const Work& bytes, bool movable = true) {
    std::vector<std::vector<PartitionLoad>> loads;
    int next = 0;
    for (const auto& shard : bytes) {
        loads.emplace_back();
        for (const auto each : shard)
            loads.back().push_back({numbered_partition(next++), each, movable});
    }
    return loads;
}

// The number and the new shard of each partition that moves.
Moves numbered(const std::vector<PartitionMove>& planned) {
    Moves moves;
    for (const auto& move : planned) moves.emplace_back(move.id.partition.value(), move.to);
    return moves;
}

Moves moves_for(const Work& bytes, bool movable = true) {
    return numbered(relieve(0, loads_of(bytes, movable)));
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
    EXPECT_EQ(numbered(gather(loads_of({{100}, {10}}, false), {1, 1})), Moves());
}

TEST(Balance, neighbours_share_a_shard_and_no_shard_gets_two_more_than_another) {
    EXPECT_EQ(Dealer(2, 0).deal(6, false), (std::vector<io::ShardId>{0, 0, 0, 1, 1, 1}));
    for (std::size_t shard_count = 1; shard_count < 9; ++shard_count) {
        Dealer dealer(shard_count, 1);
        std::vector<int> counts(shard_count);
        for (std::size_t topic_size = 1; topic_size < 100; ++topic_size) {
            for (const io::ShardId shard : dealer.deal(topic_size, false)) ++counts[shard];
            ASSERT_LE(std::ranges::max(counts) - std::ranges::min(counts), 1);
        }
    }
}

TEST(Balance, a_topic_that_one_step_can_spread_begins_on_the_emptiest_shard) {
    using Shards = std::vector<io::ShardId>;
    Dealer dealer(2, 0);
    EXPECT_EQ(dealer.deal(16, true), Shards(16, 0));
    EXPECT_EQ(dealer.deal(6, true), Shards(6, 1));
    EXPECT_EQ(dealer.deal(1, true), Shards(1, 1));
    EXPECT_EQ(std::ranges::count(dealer.deal(18, true), 0), 9);
}

TEST(Balance, a_load_is_light_only_well_below_that_of_a_busy_shard) {
    EXPECT_EQ(strain_of({0, 0}, 50), Strain::idle);
    EXPECT_EQ(strain_of({20, 19}, 50), Strain::light);
    EXPECT_EQ(strain_of({20, 20}, 50), Strain::moderate);
    EXPECT_EQ(strain_of({0, 50}, 50), Strain::busy);
    EXPECT_EQ(strain_of({0, 0}, 0), Strain::busy);
}

TEST(Balance, light_work_gathers_where_most_of_it_is) {
    EXPECT_EQ(numbered(gather(loads_of({{1}, {5}, {2, 2}}), {50, 50, 50})),
              (Moves{{0, 1}, {2, 1}, {3, 1}}));
    EXPECT_EQ(numbered(gather(loads_of({{}, {5, 5}}), {0, 2})), Moves());
}

TEST(Balance, gathering_never_piles_up_more_than_a_burst_can_spread_at_once) {
    const auto loads = loads_of({{9}, {1, 1}});
    EXPECT_EQ(gather(loads, {506, 494}).size(), 2u);
    EXPECT_EQ(gather(loads, {507, 493}).size(), 0u);
}

}  // namespace
}  // namespace pabal::runtime
