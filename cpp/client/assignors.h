// The assignors of classic consumer groups. The leader of a group uses one that all members
// support. Pure functions, so every machine computes the same assignment.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/exported.h"
#include "client/consumer_protocol.h"
#include "client/named_partition.h"

namespace pabal::client {

// By member id. Every member has an entry, and each partition is assigned at most once.
using Assignments = std::map<std::string, std::vector<NamedPartition>>;

// Assigns the partitions of all subscribed topics in `partition_counts`, which contains existing
// topics only. The cooperative assignor leaves out partitions that another member still has to give
// up. The next rebalance assigns them.
PABAL_EXPORTED Assignments assign(Assignor assignor, std::vector<MemberSubscription> members,
                                  const std::map<std::string, std::int32_t>& partition_counts);

}  // namespace pabal::client
