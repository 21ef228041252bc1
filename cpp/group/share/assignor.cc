#include "group/share/assignor.h"

#include <algorithm>

namespace pabal::group {

void assign_shared(const TopicId& topic, const std::set<PartitionIndex>& partitions,
                   std::span<Assignment* const> subscribers) {
    // Far more than the largest group has members, so each of them gets partitions.
    constexpr std::size_t most_pairs = 4096;
    if (partitions.empty()) return;
    const std::size_t sharer_count =
        std::min(subscribers.size(), std::max<std::size_t>(most_pairs / partitions.size(), 2));
    std::size_t turn = 0;
    for (const PartitionIndex index : partitions) {
        for (std::size_t i = 0; i < sharer_count; ++i)
            add(subscribers[turn++ % subscribers.size()], {topic, index});
    }
}

}  // namespace pabal::group
