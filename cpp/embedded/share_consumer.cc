#include "embedded/share_consumer.h"

#include <chrono>
#include <future>

#include "embedded/waker.h"
#include "os/node_ports.h"

namespace pabal::embedded {
namespace {

io::Task<void> stop_share_consumer(client::ShareConsumer* consumer,
                                   std::shared_ptr<std::promise<void>> stopped) {
    co_await consumer->stop();
    stopped->set_value();
}

}  // namespace

struct ShareConsumer::Parts {
    Parts() : ports("pabal-queue", std::make_shared<os::PolicyTime>(), nullptr) {}
    ~Parts() {
        ports.shard().run([this] { consumer.reset(); });
    }

    os::NodePorts ports;
    std::unique_ptr<client::ShareConsumer> consumer;  // Used on the shard only.
};

ShareConsumer::ShareConsumer(client::ShareConsumer::Options options)
    : parts_(std::make_unique<Parts>()) {
    Parts* parts = parts_.get();
    waker_ = std::make_shared<Waker>(&parts->ports.shard(), [parts] {
        if (parts->consumer) parts->consumer->pump();
    });
    records_ = std::make_shared<client::AcquiredRecords>([waker = waker_] { waker->wake(); });
    const Prng random = parts->ports.ports().random.fork("share consumer");
    parts->ports.shard().run([&] {
        parts->consumer = std::make_unique<client::ShareConsumer>(&parts->ports.ports(), random,
                                                                  std::move(options), records_);
    });
}

ShareConsumer::~ShareConsumer() {
    stop();
}

void ShareConsumer::stop(Duration patience) {
    if (!parts_) return;
    waker_->disconnect();
    auto promise = std::make_shared<std::promise<void>>();
    auto stopped = promise->get_future();
    parts_->ports.shard().post([parts = parts_.get(), promise] {
        io::detach(stop_share_consumer(parts->consumer.get(), promise));
    });
    const std::chrono::nanoseconds limit(patience.to_nanoseconds());
    if (stopped.wait_for(limit) != std::future_status::ready) parts_->ports.kill();
    stopped.wait();
    parts_.reset();
}

}  // namespace pabal::embedded
