// A stream processing application. A client of its own writes its events, some of them out of
// order, and in the end compares its results with a model. Each client of the scenario keeps one
// instance, which it kills, stops, pauses and cuts off between its own pauses.
#include "client/consumer.h"
#include "client/record_cursor.h"
#include "io/gate.h"
#include "record/batch_builder.h"
#include "sim/cluster/server.h"
#include "sim/workloads/stream_host.h"
#include "sim/workloads/stream_model.h"
#include "wire/create_topics.h"
#include "wire/produce.h"

namespace pabal::sim {
namespace {

constexpr DurationRange between_events{Duration(), Duration::milliseconds(200)};
// Both are longer than an instance's session at times.
constexpr DurationRange instance_fault{Duration::milliseconds(1), Duration::seconds(5)};
constexpr DurationRange instance_downtime{Duration(), Duration::seconds(3)};
constexpr Duration time_for_results = Duration::seconds(40);
constexpr Duration result_interval = Duration::milliseconds(500);

class Streams final : public Workload {
public:
    Streams(Load& load, WorkloadSpec spec)
        : load_(load),
          spec_(std::move(spec)),
          writer_(load.add_client()),
          ports_(writer_.ports()),
          model_(&load.ledger, &writer_.random()) {}

    std::string name() const override { return "stream processors"; }
    int busy() const override { return busy_; }
    std::uint64_t progress() const override { return progress_; }

    void start() override {
        busy_ = 1;
        writer_.run(run());
    }

private:
    static constexpr Duration patience = Duration::seconds(5);

    io::Task<void> run() {
        client::Consumer::Options options;
        for (const std::string& host : load_.broker_hosts) {
            options.brokers.bootstrap.push_back({host, broker_port});
        }
        options.brokers.request_timeout = options.brokers.connect_timeout = patience;
        options.brokers.create_topics = false;
        options.read_committed = true;
        fetched_ = std::make_shared<client::FetchedRecords>([] {});
        consumer_ = std::make_unique<client::Consumer>(&ports_, writer_.random().fork("consumer"),
                                                       std::move(options), fetched_);
        co_await prepare();
        for (int number = 0; number < spec_.clients && !load_.abandoned; ++number) {
            Client* keeper = &load_.add_client();
            ++busy_;
            keeper->run(keep(keeper));
        }
        while (!load_.stopping) co_await write_events();
        co_await await_results();
        is_over_ = true;
        co_await consumer_->stop();
        --busy_;
    }

    // Creates the topics and fills the global table.
    io::Task<void> prepare() {
        const streams::Layout& layout = model_.layout();
        wire::CreateTopicsRequest request;
        request.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        for (std::size_t index = 0; index < layout.partitions.size(); ++index) {
            auto& topic = request.topics.emplace_back();
            topic.name = layout.plan->topics[index].name;
            topic.num_partitions = layout.partitions[index];
            topic.replication_factor =
                static_cast<std::int16_t>(std::min<std::size_t>(load_.broker_hosts.size(), 3));
        }
        const auto exists = [](const auto& topic) {
            return topic.error_code == ErrorCode::topic_already_exists;
        };
        for (bool is_ready = false; !is_ready && !load_.abandoned;) {
            co_await rest(&writer_, between_events);
            auto created =
                co_await writer_.wire().ask<wire::CreateTopicsResponse>(request, 7, patience);
            if (!created.ok() || !std::ranges::all_of(created->topics, exists)) continue;
            auto in_sync = co_await await_in_sync(&writer_, patience);
            is_ready = in_sync.ok();
        }
        record::RecordBatchBuilder names;
        for (int user = 0; user < StreamModel::user_count; ++user) {
            names.append(writer_.clock().wall_now(), as_bytes(std::to_string(user)),
                         as_bytes(R"({"name":1})"));
        }
        const Bytes batch = names.build();
        co_await write_surely(StreamModel::names, 1, batch);
    }

    io::Task<void> write_events() {
        Prng& random = writer_.random();
        // A long silence lets the clock close windows.
        const DurationRange silence = random.chance(1, 100) ? instance_downtime : between_events;
        co_await rest(&writer_, silence);
        record::RecordBatchBuilder batch;
        for (auto count = random.between(1, spec_.batch_records_max); count > 0; --count) {
            const WallTime time{writer_.clock().wall_now().milliseconds -
                                random.between(0, random.chance(1, 5) ? 4000 : 200)};
            const auto user = static_cast<int>(random.below(StreamModel::user_count + 1));
            const std::string event =
                random.chance(1, 50)
                    ? StreamModel::malformed
                    : StreamModel::event(++last_id_, user, random.between(1, 99), time);
            batch.append(time, std::nullopt, as_bytes(event));
        }
        const auto partition =
            static_cast<std::int32_t>(random.below(StreamModel::event_partitions));
        const bool is_written = co_await write(StreamModel::events, partition, batch.build());
        progress_ += is_written;
    }

    io::Task<void> await_results() {
        const WallTime later{writer_.clock().wall_now().milliseconds + 120'000};
        record::RecordBatchBuilder last;
        last.append(later, std::nullopt, as_bytes(StreamModel::event(0, -1, 0, later)));
        const Bytes batch = last.build();
        for (std::int32_t partition = 0; partition < StreamModel::event_partitions; ++partition) {
            co_await write_surely(StreamModel::events, partition, batch);
        }
        const streams::Layout& layout = model_.layout();
        for (std::size_t index = 0; index < layout.partitions.size(); ++index) {
            using Kind = streams::Plan::Topic::Kind;
            const streams::Plan::Topic& topic = layout.plan->topics[index];
            if (topic.kind != Kind::source && topic.kind != Kind::sink) continue;
            for (std::int32_t partition = 0; partition < layout.partitions[index]; ++partition) {
                fetched_->add({{topic.name, PartitionIndex(partition)}, 0},
                              client::Assigned::log_start);
            }
        }
        // The results have to stay complete for a while, because a duplicate may still come.
        const Instant deadline = writer_.after(time_for_results);
        for (int count = 0; count < 4 && writer_.clock().now() < deadline && !load_.abandoned;) {
            consumer_->pump();
            io::Sleep sleep(writer_.clock(), writer_.after(result_interval));
            co_await sleep;
            std::vector<application::TaskReport> tasks;
            for (const auto& host : hosts_) host->list_tasks(&tasks);
            model_.read_account(tasks);
            count = read_all() && model_.is_complete() ? count + 1 : 0;
        }
        if (!load_.abandoned) model_.compare();
    }

    // Passes the fetched records to the model. Returns true if all partitions are at their ends.
    bool read_all() {
        const auto lock = fetched_->lock();
        for (const client::FetchedSlice& slice : fetched_->take(lock, SIZE_MAX)) {
            for (client::RecordCursor cursor(slice); !cursor.at_end();) {
                const client::RecordParts record = cursor.next();
                const ByteView value(record.value, static_cast<std::size_t>(record.value_size));
                model_.read(*slice.batch->topic, slice.batch->partition.value(),
                            WallTime{record.timestamp}, as_text(value));
            }
        }
        return std::ranges::all_of(fetched_->assigned(lock),
                                   [](const auto& one) { return one.second->is_at_end(); });
    }

    // Makes one attempt, so that no event is written twice.
    io::Task<bool> write(std::string topic, std::int32_t partition, Bytes batch) {
        client::Brokers& brokers = consumer_->brokers();
        auto metadata = brokers.partition(topic, PartitionIndex(partition));
        wire::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        auto& data = request.topic_data.emplace_back();
        data.name = topic;
        data.topic_id = brokers.topic_id(topic);
        data.partition_data.push_back({PartitionIndex(partition), Rope(batch)});
        const BrokerId leader = metadata ? metadata->leader : no_broker;
        const Duration limit = Duration::seconds(1);
        auto response =
            co_await brokers.call<wire::ProduceResponse>(leader, std::move(request), limit);
        if (response.ok() &&
            response->responses[0].partition_responses[0].error_code == ErrorCode::none) {
            co_return true;
        }
        std::vector<std::string> topics(1, topic);
        auto ignored = co_await brokers.refresh(std::move(topics), writer_.after(limit));
        static_cast<void>(ignored);
        co_return false;
    }

    io::Task<void> write_surely(std::string topic, std::int32_t partition, Bytes batch) {
        while (!load_.abandoned) {
            const bool is_written = co_await write(topic, partition, batch);
            if (is_written) break;
            co_await rest(&writer_, between_events);
        }
    }

    io::Task<void> keep(Client* keeper) {
        StreamHost& host = *hosts_.emplace_back(std::make_unique<StreamHost>(&load_, keeper));
        while (!is_over_) {
            if (!host.is_up()) host.start(model_.layout(), model_.is_exactly_once());
            const DurationRange pause = load_.stopping ? between_events : spec_.pause;
            co_await rest(keeper, pause);
            host.check();
            if (!load_.stopping) co_await strike(keeper, &host);
        }
        if (host.is_up()) co_await host.stop();
        --busy_;
    }

    io::Task<void> strike(Client* keeper, StreamHost* host) {
        Prng& random = keeper->random();
        const Duration lasts = keeper->draw(instance_fault);
        const Death death = random.chance(1, 3) ? Death::power_lost : Death::killed;
        const std::uint64_t kind = random.below(5);
        if (kind == 0) co_await host->pause(lasts);
        if (kind == 1) co_await host->cut_off(lasts);
        if (kind == 2) co_await host->stop();
        if (kind > 2) co_await host->die(death);
        if (host->is_up()) co_return;
        if (random.chance(1, 4)) host->replace_disk();
        if (random.chance(1, 2)) co_await rest(keeper, instance_downtime);
    }

    static io::Task<void> rest(Client* client, DurationRange range) {
        io::Sleep sleep(client->clock(), client->after(client->draw(range)));
        co_await sleep;
    }

    Load& load_;
    const WorkloadSpec spec_;
    Client& writer_;
    io::Ports ports_;
    StreamModel model_;
    std::shared_ptr<client::FetchedRecords> fetched_;
    std::unique_ptr<client::Consumer> consumer_;
    std::vector<std::unique_ptr<StreamHost>> hosts_;
    std::int64_t last_id_ = 0;
    std::uint64_t progress_ = 0;
    int busy_ = 0;
    bool is_over_ = false;
};

}  // namespace

std::unique_ptr<Workload> make_streams(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<Streams>(load, spec);
}

}  // namespace pabal::sim
