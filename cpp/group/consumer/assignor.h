// The server-side assignors of KIP-848. They compute target assignments from the members, their
// subscriptions and their previous target assignments.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "base/exported.h"
#include "group/consumer/assignment.h"

namespace pabal::group {

// A member as the assignors see it. The data belongs to the group.
struct AssignedMember {
    // The instance id, or the member id if there is none. The subscribers of a topic are sorted by
    // it.
    std::string_view order;
    const std::set<TopicId>* topics = nullptr;  // The existing topics to which it subscribes.
    const Assignment* target = nullptr;         // The previous target assignment, or null.
};

struct AssignorInput {
    std::vector<AssignedMember> members;  // Ordered by member id.
    std::map<TopicId, std::int32_t> partition_counts;
};

using Targets = std::vector<Assignment>;  // One for each member of the input, in the same order.

// Distributes the partitions as evenly as the subscriptions allow. Members keep the partitions of
// their previous target unless the balance requires a move.
PABAL_EXPORTED Targets assign_uniform(const AssignorInput& input);
// Splits each topic into consecutive ranges, one for each subscriber. If two topics have the same
// subscribers and equally many partitions, their partitions with the same index are assigned to the
// same member.
PABAL_EXPORTED Targets assign_range(const AssignorInput& input);

}  // namespace pabal::group
