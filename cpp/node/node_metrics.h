// Collects the metrics of a node's parts and shards, as Prometheus' text. Runs on the first shard,
// one call at a time.
#pragma once

#include <string>

#include "base/metrics.h"
#include "io/task.h"

namespace pabal::links {
class Links;
}
namespace pabal::runtime {
class NodeTime;
class Quorum;
}  // namespace pabal::runtime

namespace pabal::node {

struct BrokerShard;

// Adds all metrics to `sum`, and renders it. `time` is null if no clocks are compared.
io::Task<std::string> render_node_metrics(BrokerShard* first, links::Links* links,
                                          runtime::NodeTime* time, Metrics* sum);

// For a node that does not serve yet. It has no metrics, unless it is replacing its metadata, which
// can take long. `quorum` may be null.
std::string render_while_starting(const runtime::Quorum* quorum, Metrics* sum);

}  // namespace pabal::node
