// What the parts of share groups on one shard have in common. Owned by Shares; outlives their
// tasks.
#pragma once

#include <functional>
#include <memory>

#include "base/log.h"
#include "io/ports.h"
#include "io/task.h"
#include "io/turnstile.h"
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

    // Ends when the shard has the settings that were committed before this call. Calls share their
    // requests to the controller, since a new group makes one for each partition.
    io::Task<void> learn_settings() {
        const std::uint64_t needed_count = begun_count + 1;
        io::Turnstile::Pass pass(&learning, &clock());
        co_await pass.admitted();
        if (begun_count >= needed_count || background.stopping()) co_return;
        ++begun_count;
        io::Task<void> catching_up = catch_up();
        co_await catching_up;
    }

    io::Ports* ports;
    const metadata::BrokerConfig* config;
    Partitions* partitions;
    Peers* peers;
    const Logger* log;
    // Waits a moment for the topic. __share_group_state gets its own partitions and settings.
    std::function<io::Task<Status>(NewTopic)> create_topic;
    // Waits a few seconds at most, until this broker has all metadata that is committed.
    std::function<io::Task<void>()> catch_up;
    BackgroundWork background{&ports->clock};
    io::Turnstile learning{};
    std::uint64_t begun_count = 0;  // Calls of `catch_up`.
};

}  // namespace pabal::runtime
