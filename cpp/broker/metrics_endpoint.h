// The HTTP endpoint of a node, on a separate listener: /metrics for Prometheus, and the probes
// /health and /ready. Implements only the necessary part of HTTP, limits the size and duration of
// requests, and answers one request per connection. Lives on the first shard.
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
    // `render` returns the metrics as text, or nothing while there are none. `why_not_ready`
    // returns nothing if the node is ready. `clock` and `log` must outlive this object.
    MetricsEndpoint(io::Clock* clock, const Logger* log,
                    std::function<io::Task<std::string>()> render,
                    std::function<std::string()> why_not_ready);
    ~MetricsEndpoint();

    void serve(std::unique_ptr<io::Listener> listener);
    // Closes the listener and all connections, and waits until their tasks have ended.
    io::Task<void> stop();

private:
    struct Response {
        std::string_view status;
        std::string body;
        std::string_view type = "text/plain; charset=utf-8";
    };

    io::Task<void> accept();
    io::Task<void> answer(std::shared_ptr<io::Stream> stream);
    io::Task<Response> response_to(std::string head);
    io::Task<void> send(io::Stream* stream, Response response, bool with_body);

    io::Clock* clock_;
    const Logger* log_;
    std::function<io::Task<std::string>()> render_;
    std::function<std::string()> why_not_ready_;
    std::unique_ptr<io::Listener> listener_;
    std::vector<io::Stream*> streams_;
    std::vector<io::Stream*> reading_;  // Those whose request is incomplete, oldest first.
    std::size_t running_ = 0;
    io::Condition ended_;
    bool is_on_loopback_ = false;
    bool stopping_ = false;
};

}  // namespace pabal::broker
