// How coordinators and leaders call other brokers: one request at a time to each, which carries
// everything that has gathered for that broker meanwhile. Lives on a shard.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/ids.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/task.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "runtime/quorum/peers.h"

namespace pabal::runtime {

// Returns where other brokers reach this one. BROKER_NOT_AVAILABLE.
inline Result<io::Address> address_of(BrokerId broker, const metadata::ClusterImage& image,
                                      const metadata::BrokerConfig& config) {
    const auto* known = image.broker(broker);
    const auto* endpoint = known ? known->endpoint(config.inter_broker_listener()) : nullptr;
    if (endpoint) return io::Address{endpoint->host, endpoint->port};
    return Error{ErrorCode::broker_not_available,
                 "broker " + std::to_string(broker.value()) + " is not registered"};
}

// The items that wait for each broker.
template <class Item>
class BrokerQueues {
public:
    using Send = std::function<io::Task<void>(BrokerId, std::vector<Item>)>;

    // `clock` outlives this object.
    BrokerQueues(io::Clock* clock, Send send) : clock_(clock), send_(std::move(send)) {}
    ~BrokerQueues() { ASSERT(queues_.empty(), "all items are sent before their queues go"); }

    void push(BrokerId broker, Item item) {
        const auto [queue, is_new] = queues_.try_emplace(broker);
        queue->second.push_back(std::move(item));
        // Items of the same turn share a request.
        if (is_new) clock_->post([this, broker] { io::detach(drain(broker)); });
    }

    // Ends when nothing waits or is being sent.
    io::Task<void> emptied() {
        if (!queues_.empty()) co_await emptied_.wait(clock_);
    }

private:
    io::Task<void> drain(BrokerId broker) {
        constexpr std::ptrdiff_t most_in_request = 1'000;
        std::vector<Item>* waiting = &queues_.at(broker);
        while (!waiting->empty()) {
            const auto end = waiting->begin() + std::min(std::ssize(*waiting), most_in_request);
            std::vector<Item> batch(std::make_move_iterator(waiting->begin()),
                                    std::make_move_iterator(end));
            waiting->erase(waiting->begin(), end);
            io::Task<void> sending = send_(broker, std::move(batch));
            co_await sending;
        }
        queues_.erase(broker);
        if (queues_.empty()) emptied_.notify_all();
    }

    io::Clock* clock_;
    Send send_;
    std::map<BrokerId, std::vector<Item>> queues_;  // A broker is here while its task runs.
    io::Condition emptied_;
};

}  // namespace pabal::runtime
