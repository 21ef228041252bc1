#include "embedded/consumer.h"

#include "embedded/client_thread.h"
#include "embedded/waker.h"

namespace pabal::embedded {
namespace {

io::Task<Status> leave_group(client::Consumer* consumer) {
    co_await consumer->group().leave();
    co_return Status();
}

template <class T>
io::Task<void> finish(io::Task<T> task, std::shared_ptr<std::promise<T>> result,
                      client::FetchedRecords* records) {
    auto value = co_await task;
    result->set_value(std::move(value));
    const auto lock = records->lock();
    records->changed();
}

}  // namespace

struct Consumer::Parts : ClientThread<client::Consumer> {
    Parts() : ClientThread("pabal-consumer") {}
};

Consumer::Consumer(client::Consumer::Options options, std::function<void()> notify)
    : parts_(std::make_unique<Parts>()) {
    Parts* parts = parts_.get();
    waker_ = std::make_shared<Waker>(&parts->ports.shard(), [parts] {
        if (parts->client) parts->client->pump();
    });
    records_ = std::make_shared<client::FetchedRecords>([waker = waker_] { waker->wake(); },
                                                        std::move(notify));
    const Prng random = parts->ports.ports().random.fork("consumer");
    parts->ports.shard().run([&] {
        parts->client = std::make_unique<client::Consumer>(&parts->ports.ports(), random,
                                                           std::move(options), records_);
    });
}

Consumer::~Consumer() {
    kill();
}

template <class T, class Make>
std::future<T> Consumer::call(Make make) {
    auto promise = std::make_shared<std::promise<T>>();
    auto future = promise->get_future();
    parts_->ports.shard().post([parts = parts_.get(), records = records_.get(), promise,
                                make = std::move(make)]() mutable {
        parts->calls.start(finish<T>(make(), promise, records));
    });
    return future;
}

std::future<Result<std::size_t>> Consumer::partition_count(std::string topic, Duration timeout) {
    return call<Result<std::size_t>>(
        [parts = parts_.get(), topic = std::move(topic), timeout]() mutable {
            return parts->client->partition_count(std::move(topic), timeout);
        });
}

std::future<Result<std::vector<std::string>>> Consumer::topic_names() {
    return call<Result<std::vector<std::string>>>(
        [parts = parts_.get()] { return parts->client->topic_names(); });
}

std::future<Result<std::vector<std::int64_t>>> Consumer::list_offsets(
    std::vector<client::Consumer::OffsetQuery> queries, Duration timeout, bool includes_open) {
    return call<Result<std::vector<std::int64_t>>>(
        [parts = parts_.get(), queries = std::move(queries), timeout, includes_open]() mutable {
            return parts->client->list_offsets(std::move(queries), timeout, includes_open);
        });
}

std::future<Status> Consumer::commit(std::vector<client::CommittedPosition> positions,
                                     Duration timeout) {
    return call<Status>(
        [parts = parts_.get(), positions = std::move(positions), timeout]() mutable {
            return parts->client->group().commit(std::move(positions), timeout);
        });
}

std::future<Result<std::vector<client::CommittedPosition>>> Consumer::committed(
    std::vector<client::NamedPartition> partitions, Duration timeout) {
    return call<Result<std::vector<client::CommittedPosition>>>(
        [parts = parts_.get(), partitions = std::move(partitions), timeout]() mutable {
            return parts->client->group().committed(std::move(partitions), timeout);
        });
}

std::future<Status> Consumer::renew(std::vector<client::NamedPartition> partitions, bool restores,
                                    Duration timeout) {
    return call<Status>(
        [parts = parts_.get(), partitions = std::move(partitions), restores, timeout]() mutable {
            return parts->client->group().renew(std::move(partitions), restores, timeout);
        });
}

void Consumer::subscribe(std::vector<std::string> topics, std::string pattern) {
    records_->polled(records_->lock(), os::Shard::steady_now());
    parts_->ports.shard().run([&] {
        records_->exclusion(records_->lock()).reset();
        parts_->client->group().subscribe(std::move(topics), std::move(pattern));
    });
}

void Consumer::use_classic_protocol() {
    parts_->ports.shard().run([&] { parts_->client->use_classic_protocol(); });
}

std::future<Status> Consumer::unsubscribe() {
    records_->exclusion(records_->lock()).reset();
    return call<Status>([parts = parts_.get()] { return leave_group(parts->client.get()); });
}

Consumer::Member Consumer::member() {
    Member member;
    parts_->ports.shard().run([&] {
        const auto& group = parts_->client->group();
        member = {group.member_id(), group.member_epoch()};
    });
    return member;
}

StopWait Consumer::begin_stop() {
    return parts_->begin_stop();
}

void Consumer::kill() {
    if (!parts_) return;
    parts_->kill();
    waker_->disconnect();
    parts_.reset();
    const auto lock = records_->lock();
    for (const auto& [name, partition] : records_->assigned(lock))
        records_->seek(lock, partition.get(), partition->position, partition->reset_to);
}

}  // namespace pabal::embedded
