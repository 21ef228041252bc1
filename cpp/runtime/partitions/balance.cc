#include "runtime/partitions/balance.h"

#include <algorithm>
#include <numeric>
#include <tuple>

namespace pabal::runtime {
namespace {

constexpr std::size_t most_moves = 8;
// With longer runs, a connection that writes to all partitions in turn would move back and forth.
constexpr std::size_t longest_run = 4;

std::vector<std::uint64_t> totals_of(const std::vector<std::vector<PartitionLoad>>& loads) {
    std::vector<std::uint64_t> totals(loads.size());
    for (io::ShardId shard = 0; shard < loads.size(); ++shard)
        for (const PartitionLoad& load : loads[shard]) totals[shard] += load.bytes;
    return totals;
}

}  // namespace

std::vector<io::ShardId> Dealer::deal(std::size_t partition_count, bool may_move) {
    const std::size_t shard_count = counts_.size();
    if (may_move && partition_count - partition_count / shard_count <= most_moves) {
        io::ShardId emptiest = turn_ % shard_count;
        for (io::ShardId shard = 0; shard < shard_count; ++shard)
            if (counts_[shard] < counts_[emptiest]) emptiest = shard;
        counts_[emptiest] += partition_count;
        return std::vector(partition_count, emptiest);
    }
    std::vector<io::ShardId> shards;
    for (std::size_t left = partition_count; left > 0; left = partition_count - shards.size()) {
        const auto run = std::clamp<std::size_t>(left / shard_count, 1, longest_run);
        for (std::size_t i = 0; i < std::min(left, shard_count); ++i)
            shards.insert(shards.end(), run, next_turn());
    }
    return shards;
}

Strain strain_of(const std::vector<std::int64_t>& percents, std::int64_t busy_percent) {
    if (std::ranges::max(percents) >= busy_percent) return Strain::busy;
    const std::int64_t total = std::reduce(percents.begin(), percents.end());
    if (total == 0) return Strain::idle;
    // The margin keeps gathered partitions from leaving again.
    return total * 5 < busy_percent * 4 ? Strain::light : Strain::moderate;
}

std::vector<PartitionMove> relieve(io::ShardId busy,
                                   std::vector<std::vector<PartitionLoad>> loads) {
    auto totals = totals_of(loads);
    std::sort(loads[busy].begin(), loads[busy].end(), [](const auto& a, const auto& b) {
        return std::tie(b.bytes, a.id) < std::tie(a.bytes, b.id);
    });
    std::vector<PartitionMove> moves;
    for (const PartitionLoad& load : loads[busy]) {
        const auto lightest = std::min_element(totals.begin(), totals.end());
        const std::uint64_t gap = totals[busy] - *lightest;
        // The margins keep partitions from moving back and forth with the noise.
        if (gap * 3 < totals[busy] || moves.size() == most_moves) break;
        if (!load.movable || load.bytes * 3 > gap * 2) continue;
        moves.push_back({load.id, static_cast<io::ShardId>(lightest - totals.begin())});
        totals[busy] -= load.bytes;
        *lightest += load.bytes;
    }
    return moves;
}

std::vector<PartitionMove> gather(const std::vector<std::vector<PartitionLoad>>& loads,
                                  const std::vector<std::size_t>& partition_counts) {
    const auto totals = totals_of(loads);
    const auto to = static_cast<io::ShardId>(std::ranges::max_element(totals) - totals.begin());
    std::vector<PartitionMove> moves;
    for (io::ShardId shard = 0; shard < loads.size(); ++shard) {
        for (const PartitionLoad& load : loads[shard])
            if (shard != to && load.movable) moves.push_back({load.id, to});
    }
    const auto share = std::reduce(partition_counts.begin(), partition_counts.end()) / loads.size();
    if (partition_counts[to] + moves.size() > share + most_moves) moves.clear();
    return moves;
}

}  // namespace pabal::runtime
