#include "runtime/partitions/balance.h"

#include <algorithm>
#include <numeric>
#include <tuple>

namespace pabal::runtime {
namespace {

constexpr std::size_t most_moves = 8;

std::vector<std::uint64_t> totals_of(const std::vector<std::vector<PartitionLoad>>& loads) {
    std::vector<std::uint64_t> totals(loads.size());
    for (io::ShardId shard = 0; shard < loads.size(); ++shard)
        for (const PartitionLoad& load : loads[shard]) totals[shard] += load.bytes;
    return totals;
}

}  // namespace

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
