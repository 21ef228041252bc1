// Watches the topics of a running application. Its clients would wait for ever for a topic that was
// deleted, and would not read partitions that were added. Lives on the instance's shard.
#pragma once

#include <optional>
#include <vector>

#include "application/context.h"
#include "client/brokers.h"
#include "io/condition.h"
#include "io/ports.h"

namespace pabal::application {

class TopicWatch {
public:
    TopicWatch(io::Ports* ports, const Context* context);

    // Returns when a topic has changed so that the application cannot go on, or after `stop`.
    io::Task<Status> run();
    void stop();

private:
    Status check(std::size_t topic);

    io::Clock& clock_;
    const Context& context_;
    client::Brokers brokers_;
    io::Condition stopped_;
    std::vector<std::optional<TopicId>> ids_;  // By topic, as first seen.
};

}  // namespace pabal::application
