// Asks the leaders of partitions for their high watermarks, from which a share group's lag follows.
#pragma once

#include <map>
#include <vector>

#include "base/ids.h"
#include "io/task.h"
#include "runtime/shares/context.h"

namespace pabal::runtime {

using EndOffsets = std::map<TopicPartition, Offset>;

// Leaves out the partitions whose leader does not answer.
io::Task<EndOffsets> end_offsets(ShareContext* context, std::vector<TopicPartition> partitions);

}  // namespace pabal::runtime
