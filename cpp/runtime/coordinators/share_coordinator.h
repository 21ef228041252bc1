// The share coordinator of this broker (KIP-932). It stores which records share groups have
// finished. Each partition of __share_group_state that it leads has a share::Shard
// (CoordinatedTopic). The topic is not compacted: from time to time the coordinator writes every
// state again, and later deletes the records before those. Owned by the node; lives on the shard.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "io/siblings.h"
#include "io/task.h"
#include "runtime/coordinators/coordinated_topic.h"
#include "share/state_call.h"

namespace pabal::metadata {
class BrokerConfig;
struct ClusterDelta;
class ClusterImage;
}  // namespace pabal::metadata

namespace pabal::runtime {

inline constexpr std::string_view share_topic = "__share_group_state";

// Returns the partition of __share_group_state for a share partition; nothing without that topic.
std::optional<PartitionIndex> share_state_partition(const share::Key& key,
                                                    const metadata::ClusterImage& image);

class ShareCoordinator {
public:
    using Calls = std::vector<share::StateCall*>;

    // All arguments outlive this object.
    ShareCoordinator(io::Ports* ports, const metadata::BrokerConfig* config, Partitions* partitions,
                     const Logger* log);

    // After Partitions::apply of the same delta.
    void apply(const metadata::ClusterDelta& delta,
               std::shared_ptr<const metadata::ClusterImage> image);
    // Ends all waits with NOT_COORDINATOR; later calls get the same error. Ends when no task is
    // running.
    io::Task<void> stop();

    // Carries out the calls on their shards, and ends when their records are committed. Errors
    // beside those of share::Shard: NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS,
    // COORDINATOR_NOT_AVAILABLE, and UNKNOWN_SERVER_ERROR after a mistake of the machine.
    io::Task<void> serve(Calls calls);
    std::uint64_t mistake_count() const { return topic_.mistake_count(); }

    io::Siblings<ShareCoordinator> siblings{this};

private:
    struct Active;
    struct Routed {
        share::StateCall* call;
        PartitionIndex partition;
    };

    io::Task<void> serve_here(std::vector<Routed> calls);

    io::Ports* ports_;
    Partitions* partitions_;
    std::int32_t updates_per_snapshot_;
    std::shared_ptr<const metadata::ClusterImage> image_;
    CoordinatedTopic topic_;
};

}  // namespace pabal::runtime
