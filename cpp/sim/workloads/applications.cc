// Programs that use pabal's own consumer, two in each group. They poll, fail to deserialize
// records, work for longer than max.poll.interval.ms, and commit. The first client writes to their
// topic, and deletes and recreates it now and then. Each record's value is the id of its topic.
#include "client/consumer.h"
#include "client/record_cursor.h"
#include "record/batch_builder.h"
#include "sim/cluster/server.h"
#include "sim/workloads/crew.h"
#include "wire/create_topics.h"
#include "wire/delete_topics.h"
#include "wire/produce.h"

namespace pabal::sim {
namespace {

constexpr const char* inbox = "inbox";
constexpr std::int32_t inbox_partitions = 3;
constexpr Duration max_poll_interval = Duration::seconds(2);

struct Application : PlainSeat {
    using PlainSeat::PlainSeat;

    std::string group;
    std::shared_ptr<client::FetchedRecords> records;
    io::Ports ports = client.ports();
    std::unique_ptr<client::Consumer> consumer;  // Null for the writer.
};

class Applications final : public Crew<Application> {
public:
    using Crew::Crew;

    std::string name() const override { return "applications"; }

private:
    void take_seat(int number, Application* seat) override {
        if (number == 0) return;
        const int group = (number - 1) / 2;
        seat->group = "application-" + std::to_string(group);
        client::Consumer::Options options;
        for (const std::string& host : load_.broker_hosts)
            options.brokers.bootstrap.push_back({host, broker_port});
        options.brokers.request_timeout = patience;
        options.brokers.create_topics = false;
        options.reset_to = options.group.reset_to = client::Assigned::log_start;
        options.group.group_id = seat->group;
        if (group % 2 == 1) options.group.protocol = client::GroupMembership::Protocol::classic;
        options.group.max_poll_interval = max_poll_interval;
        options.group.session_timeout = Duration::seconds(6);
        options.group.heartbeat_interval = Duration::milliseconds(500);
        seat->records = std::make_shared<client::FetchedRecords>(
            [seat] { seat->client.clock().post([seat] { seat->consumer->pump(); }); });
        seat->consumer =
            std::make_unique<client::Consumer>(&seat->ports, seat->client.random().fork("consumer"),
                                               std::move(options), seat->records);
    }

    io::Task<void> step(Application* seat) override {
        if (seat->consumer) return read(this, seat);
        if (!topic_id_ || seat->client.random().chance(1, 40)) return recreate(this, &seat->client);
        return write(this, &seat->client);
    }
    io::Task<void> finish(Application* seat) override {
        if (seat->consumer) co_await seat->consumer->stop();
    }

    static io::Task<void> recreate(Applications* self, Client* writer) {
        self->topic_id_.reset();
        wire::DeleteTopicsRequest deletion;
        deletion.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        deletion.topics.emplace_back().name = inbox;
        auto deleted =
            co_await writer->wire().ask<wire::DeleteTopicsResponse>(deletion, 6, patience);
        if (!deleted.ok()) co_return;
        wire::CreateTopicsRequest creation;
        auto& topic = creation.topics.emplace_back();
        topic.name = inbox;
        topic.num_partitions = inbox_partitions;
        topic.replication_factor = 1;
        auto created =
            co_await writer->wire().ask<wire::CreateTopicsResponse>(creation, 7, patience);
        if (!created.ok() || created->topics.size() != 1) co_return;
        if (created->topics[0].error_code == ErrorCode::none)
            self->topic_id_ = created->topics[0].topic_id;
    }

    static io::Task<void> write(Applications* self, Client* writer) {
        wire::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        auto& topic = request.topic_data.emplace_back();
        topic.topic_id = *self->topic_id_;
        const std::string value = topic.topic_id.value().text();
        for (std::int32_t index = 0; index < inbox_partitions; ++index) {
            record::RecordBatchBuilder batch;
            for (auto count = writer->random().between(1, 8); count > 0; --count) {
                batch.append(writer->clock().wall_now(), std::nullopt, as_bytes(value));
            }
            topic.partition_data.push_back({PartitionIndex(index), Rope(batch.build())});
        }
        auto ignored = co_await writer->wire().ask<wire::ProduceResponse>(request, 13, patience);
        static_cast<void>(ignored);
    }

    static io::Task<void> read(Applications* self, Application* seat) {
        Client& machine = seat->client;
        client::GroupMembership& member = seat->consumer->group();
        std::vector<client::CommittedPosition> positions = self->poll(seat);
        if (!member.is_subscribed()) member.subscribe({inbox}, "");
        if (machine.random().chance(1, 20)) {
            io::Sleep work(
                machine.clock(),
                machine.after(machine.draw({Duration(), max_poll_interval + max_poll_interval})));
            co_await work;
        }
        if (positions.empty() || machine.random().chance(1, 2)) co_return;
        std::vector<client::NamedPartition> partitions;
        for (const auto& position : positions) partitions.push_back(position.partition);
        const auto rebalance = seat->records->rebalance(seat->records->lock());
        const bool was_removed = rebalance && rebalance->kind == client::Rebalance::Kind::lost;
        auto status = co_await member.commit(std::move(positions), patience);
        if (status.ok() && was_removed) {
            self->load_.ledger.each(
                [&](Checker& one) { one.removed_member_committed(seat->group); });
        }
        auto committed = co_await member.committed(std::move(partitions), patience);
        if (!committed.ok()) co_return;
        for (const client::CommittedPosition& one : *committed) {
            const Partition partition{one.topic_id.value().text(), one.partition.partition.value()};
            self->load_.ledger.each([&](Checker& checker) {
                checker.resumes_at(seat->group, partition, Offset(one.offset));
            });
        }
    }

    // Does what the Python consumer's poll does, and returns the positions after it.
    std::vector<client::CommittedPosition> poll(Application* seat) {
        client::FetchedRecords& records = *seat->records;
        Prng& random = seat->client.random();
        const auto lock = records.lock();
        records.polled(lock, seat->client.clock().now());
        if (records.begin_rebalance(lock)) records.rebalance_done(lock);
        const auto slices = records.take(lock, 1 + random.below(60));
        const std::size_t valid_count = random.chance(1, 4) ? random.below(20) : SIZE_MAX;
        std::size_t count = 0;
        for (const client::FetchedSlice& slice : slices) {
            for (client::RecordCursor cursor(slice); !cursor.at_end() && count < valid_count;
                 ++count) {
                const client::RecordParts record = cursor.next();
                const Partition partition{
                    std::string(record.value, record.value + record.value_size),
                    slice.batch->partition.value()};
                load_.ledger.each([&](Checker& checker) {
                    checker.handed_out(seat->group, partition, Offset(record.offset));
                });
                ++progress_;
            }
        }
        records.put_back(lock, slices, count);
        std::vector<client::CommittedPosition> positions;
        for (const auto& [name, one] : records.assigned(lock)) {
            if (one->position >= 0)
                positions.push_back({name, one->position, one->leader_epoch, "", one->topic_id});
        }
        return positions;
    }

    std::optional<TopicId> topic_id_;  // Empty unless the last creation was acknowledged.
};

}  // namespace

std::unique_ptr<Workload> make_applications(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<Applications>(load, spec);
}

}  // namespace pabal::sim
