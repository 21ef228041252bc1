// Adds a partition's leader and its endpoint to a Produce or Fetch response (KIP-951). A client
// that asked the wrong broker, or used an old leader epoch, needs no Metadata request then.
#pragma once

#include <algorithm>

#include "broker/cluster_view.h"

namespace pabal::broker {

// Does nothing if `partition` is null or has no leader. `data` is a part of `response`.
// `refusing` is this broker if it answers NOT_LEADER_OR_FOLLOWER: named as the leader, it would get
// the client back, which should ask for newer metadata instead.
template <class Response, class PartitionData>
void add_current_leader(Response* response, PartitionData* data,
                        const metadata::PartitionImage* partition,
                        const metadata::ClusterImage& image, std::string_view listener,
                        BrokerId refusing) {
    if (!partition || partition->leader == no_broker || partition->leader == refusing) return;
    data->current_leader.leader_id = partition->leader;
    data->current_leader.leader_epoch = partition->leader_epoch;
    const auto* endpoint = ClusterView(image, listener).reachable(partition->leader);
    const auto* broker = image.broker(partition->leader);
    if (!endpoint || !broker) return;
    auto& endpoints = response->node_endpoints;
    if (std::any_of(endpoints.begin(), endpoints.end(),
                    [&](const auto& node) { return node.node_id == partition->leader; }))
        return;
    auto& node = endpoints.emplace_back();
    node.node_id = partition->leader;
    node.host = endpoint->host;
    node.port = endpoint->port;
    node.rack = broker->rack;
}

}  // namespace pabal::broker
