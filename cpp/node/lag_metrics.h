// The offsets from which Prometheus computes the lag of groups. Coordinators report the committed
// offsets, and leaders the ends of their partitions, so a scrape asks no other broker. There can be
// far more of these series than of all others: the shards copy the numbers in short turns, and the
// disk pool makes the text.
#pragma once

#include <string>

#include "io/task.h"

namespace pabal::node {

struct BrokerShard;

// Returns `text` followed by these metrics. Runs on the first shard, one call at a time.
io::Task<std::string> with_lag_metrics(BrokerShard* first, std::string text);

}  // namespace pabal::node
