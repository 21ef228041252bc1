#include "embedded/share_consumer.h"

#include "embedded/client_thread.h"
#include "embedded/waker.h"

namespace pabal::embedded {

struct ShareConsumer::Parts : ClientThread<client::ShareConsumer> {
    Parts() : ClientThread("pabal-queue") {}
};

ShareConsumer::ShareConsumer(client::ShareConsumer::Options options)
    : parts_(std::make_unique<Parts>()) {
    Parts* parts = parts_.get();
    waker_ = std::make_shared<Waker>(&parts->ports.shard(), [parts] {
        if (parts->client) parts->client->pump();
    });
    records_ = std::make_shared<client::AcquiredRecords>([waker = waker_] { waker->wake(); });
    const Prng random = parts->ports.ports().random.fork("share consumer");
    parts->ports.shard().run([&] {
        parts->client = std::make_unique<client::ShareConsumer>(&parts->ports.ports(), random,
                                                                std::move(options), records_);
    });
}

ShareConsumer::~ShareConsumer() {
    kill();
}

StopWait ShareConsumer::begin_stop() {
    waker_->disconnect();
    return parts_->begin_stop();
}

void ShareConsumer::kill() {
    waker_->disconnect();
    parts_.reset();
}

}  // namespace pabal::embedded
