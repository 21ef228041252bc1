// Assigns the partitions of a topic to the members of a share group. Every member gets every
// partition, so no record waits for a member that is busy or dead. Only where members times
// partitions would be very many does each partition get fewer members, and at least two.
#pragma once

#include <set>
#include <span>

#include "base/ids.h"
#include "group/consumer/assignment.h"

namespace pabal::group {

// Adds to `subscribers`, the assignments of the members that subscribe to the topic.
// `total_count` is the number of partitions in all topics of the group.
void assign_shared(const TopicId& topic, const std::set<PartitionIndex>& partitions,
                   std::size_t total_count, std::span<Assignment* const> subscribers);

}  // namespace pabal::group
