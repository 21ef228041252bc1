// The HTTP endpoint from which Prometheus scrapes a node's metrics: GET /metrics on a separate
// listener. Implements only the necessary part of HTTP, limits the size and duration of requests,
// and answers one request per connection. Lives on the first shard.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/network.h"
#include "io/task.h"

namespace pabal::broker {

class MetricsEndpoint {
public:
    // `render` returns the metrics as text; it is called for each request. `clock` and `log` must
    // outlive this object.
    MetricsEndpoint(io::Clock* clock, const Logger* log,
                    std::function<io::Task<std::string>()> render);
    ~MetricsEndpoint();

    void serve(std::unique_ptr<io::Listener> listener);
    // Closes the listener and all connections, and waits until their tasks have ended.
    io::Task<void> stop();

private:
    io::Task<void> accept();
    io::Task<void> answer(std::shared_ptr<io::Stream> stream);

    io::Clock* clock_;
    const Logger* log_;
    std::function<io::Task<std::string>()> render_;
    std::unique_ptr<io::Listener> listener_;
    std::vector<io::Stream*> streams_;
    std::size_t running_ = 0;
    io::Condition ended_;
    bool stopping_ = false;
};

}  // namespace pabal::broker
