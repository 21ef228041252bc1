#include "broker/cluster_view.h"

#include <algorithm>

#include "broker/context.h"
#include "broker/request.h"
#include "runtime/partitions/partitions.h"

namespace pabal::broker {

ClusterView::ClusterView(const metadata::ClusterImage& image, const Context* context,
                         RequestContext* request)
    : image_(image),
      listener_(request->peer->listener_name),
      context_(context),
      request_(request) {}

const metadata::Endpoint* ClusterView::reachable(BrokerId id) const {
    const metadata::BrokerImage* broker = image_.broker(id);
    return broker && !broker->fenced ? broker->endpoint(listener_) : nullptr;
}

std::vector<const metadata::BrokerImage*> ClusterView::reachable_brokers() const {
    std::vector<const metadata::BrokerImage*> brokers;
    for (const auto& [id, broker] : image_.brokers()) {
        if (reachable(id)) brokers.push_back(&broker);
    }
    return brokers;
}

BrokerId ClusterView::any_broker(Prng* random) const {
    auto brokers = reachable_brokers();
    if (brokers.empty()) return no_broker;
    const auto is_leaving = [](const auto* broker) { return broker->in_controlled_shutdown; };
    if (!std::ranges::all_of(brokers, is_leaving)) std::erase_if(brokers, is_leaving);
    return brokers[static_cast<std::size_t>(random->below(brokers.size()))]->id;
}

std::vector<BrokerId> ClusterView::offline_replicas(
    const metadata::PartitionImage& partition) const {
    std::vector<BrokerId> offline;
    for (std::size_t index = 0; index < partition.replicas.size(); ++index) {
        BrokerId id = partition.replicas[index];
        bool online = reachable(id) != nullptr;
        if (online && index < partition.directories.size()) {
            // Kafka reserves ids below 100 for unassigned, lost and migrating directories.
            const Uuid& directory = partition.directories[index].value();
            static constexpr Uuid lost{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
            bool reserved = std::all_of(directory.bytes.begin(), directory.bytes.end() - 1,
                                        [](std::uint8_t byte) { return byte == 0; });
            const auto& directories = image_.broker(id)->directories;
            online = reserved ? directory != lost
                              : directories.empty() ||
                                    std::find(directories.begin(), directories.end(),
                                              partition.directories[index]) != directories.end();
        }
        if (!online) offline.push_back(id);
    }
    return offline;
}

BrokerId ClusterView::reachable_leader(const metadata::PartitionImage& partition) const {
    if (context_ &&
        replication::Fitness::is_superseded(partition.isr, partition.eligible_leader_replicas,
                                            context_->partitions.successors())) {
        request_->is_last = true;
        if (partition.leader == context_->broker_id) return no_broker;
    }
    return reachable(partition.leader) ? partition.leader : no_broker;
}

ErrorCode ClusterView::leader_error(const metadata::PartitionImage& partition) const {
    const metadata::BrokerImage* leader = image_.broker(partition.leader);
    const bool lacks_listener = leader && !leader->fenced && !leader->endpoint(listener_);
    return lacks_listener ? ErrorCode::listener_not_found : ErrorCode::leader_not_available;
}

}  // namespace pabal::broker
