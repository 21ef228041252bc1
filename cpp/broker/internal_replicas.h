// Completes the replicas of the coordinators' topics. With the default replication factor, such a
// topic may be created with fewer replicas, so that small clusters work. When more brokers serve,
// the one with the lowest id adds the missing replicas. The topics of registries and workers grow
// too, but only when a new broker joins. Lives on the first shard.
// See docs/decisions/0032-internal-topics-grow-with-the-cluster.md.
#pragma once

#include <cstddef>
#include <set>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "io/condition.h"
#include "io/task.h"

namespace pabal::io {
class Clock;
}
namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
struct PartitionImage;
}  // namespace pabal::metadata
namespace pabal::runtime {
class ControllerLink;
}

namespace pabal::broker {

// Returns the replicas that bring partition `index` closer to `wanted_count`: its own and some of
// `candidates`, from other racks if possible. Empty if there is nothing to add.
std::vector<BrokerId> completed_replicas(const metadata::PartitionImage& partition,
                                         std::size_t index, std::size_t wanted_count,
                                         std::vector<BrokerId> candidates,
                                         const metadata::ClusterImage& image);

class InternalReplicas {
public:
    // All arguments must outlive this object.
    InternalReplicas(io::Clock* clock, runtime::ControllerLink* link,
                     const metadata::BrokerConfig* config, const Logger* log)
        : clock_(clock), link_(link), config_(config), log_(log) {}

    // Follows the metadata until the controller link is stopped.
    io::Task<void> run();
    io::Task<void> ended();

private:
    io::Task<void> grow_topics_of_services();
    // Returns false if the controller did not answer.
    io::Task<bool> complete(std::string_view topic, std::size_t wanted_count,
                            std::vector<BrokerId> candidates);

    io::Clock* clock_;
    runtime::ControllerLink* link_;
    const metadata::BrokerConfig* config_;
    const Logger* log_;
    std::set<BrokerId> known_brokers_;  // Registered at the start, or seen serving since.
    bool running_ = false;
    io::Condition ended_;
};

}  // namespace pabal::broker
