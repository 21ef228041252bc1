#include "group/share/assignor.h"

#include <algorithm>

namespace pabal::group {

void assign_shared(const TopicId& topic, const std::set<PartitionIndex>& partitions,
                   std::size_t total_count, std::span<Assignment* const> subscribers) {
    constexpr std::size_t most_pairs = 16'384;
    if (partitions.empty() || subscribers.empty()) return;
    const std::size_t for_everyone = (subscribers.size() - 1) / partitions.size() + 1;
    const std::size_t wanted = std::max({most_pairs / total_count, for_everyone, std::size_t{2}});
    const std::size_t sharer_count = std::min(subscribers.size(), wanted);
    std::size_t turn = 0;
    for (const PartitionIndex index : partitions) {
        for (std::size_t i = 0; i < sharer_count; ++i)
            add(subscribers[turn++ % subscribers.size()], {topic, index});
    }
}

}  // namespace pabal::group
