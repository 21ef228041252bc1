// What the parts of share groups on one shard have in common. Owned by Shares; outlives their
// tasks.
#pragma once

#include <functional>
#include <memory>

#include "base/log.h"
#include "io/ports.h"
#include "io/task.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "runtime/partitions/partitions.h"
#include "runtime/quorum/peers.h"
#include "runtime/storage/background_work.h"
#include "wire/create_topics.h"

namespace pabal::runtime {

struct ShareContext {
    using NewTopic = wire::CreateTopicsRequest::CreatableTopic;

    io::Clock& clock() const { return ports->clock; }
    // Not null once a partition or coordinator is served.
    const metadata::ClusterImage& image() const { return *partitions->image(); }

    io::Ports* ports;
    const metadata::BrokerConfig* config;
    Partitions* partitions;
    Peers* peers;
    const Logger* log;
    // Waits a moment for the topic. __share_group_state gets its own partitions and settings.
    std::function<io::Task<Status>(NewTopic)> create_topic;
    BackgroundWork background{&ports->clock};
};

}  // namespace pabal::runtime
