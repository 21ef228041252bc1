#include "broker/lost_brokers.h"

#include <string_view>

#include "broker/request.h"

namespace pabal::broker {

void LostBrokers::apply(const metadata::ClusterDelta& delta, const metadata::ClusterImage& image) {
    for (const BrokerId id : delta.brokers) {
        const metadata::BrokerImage* broker = image.broker(id);
        if (broker && broker->fenced) {
            lost_.try_emplace(id, clock_.now());
        } else {
            lost_.erase(id);
        }
    }
}

void LostBrokers::add_to(wire::MetadataResponse* response, const metadata::ClusterImage& image,
                         const Peer& peer) const {
    if (lost_.empty() || !peer.is_librdkafka()) return;
    for (const auto& [id, when] : lost_) {
        const metadata::BrokerImage* broker = image.broker(id);
        const auto* endpoint = broker ? broker->endpoint(peer.listener_name) : nullptr;
        if (endpoint && clock_.now() < when + listed_for)
            response->brokers.push_back({id, endpoint->host, endpoint->port, broker->rack});
    }
}

}  // namespace pabal::broker
