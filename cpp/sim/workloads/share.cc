// The members of one share group with dead letters. Each takes records from a leader, and accepts,
// releases or rejects them, keeps them too long, or vanishes with them. In the end the first one
// empties the queue, and shows the checkers the start offsets and the dead letters. Half of
// their fetches are those of pabal's queues.
#include <algorithm>
#include <map>

#include "record/record_batch.h"
#include "sim/workloads/crew.h"
#include "wire/describe_share_group_offsets.h"
#include "wire/incremental_alter_configs.h"
#include "wire/metadata.h"
#include "wire/share_acknowledge.h"
#include "wire/share_fetch.h"
#include "wire/share_group_heartbeat.h"

namespace pabal::sim {
namespace {

const std::string sharing_group = "workers";
const Partition dead_letter_partition{"dlq.workers", 0};
// The scenario's group.share.record.lock.duration.ms, less a margin for the drift of clocks.
constexpr Duration certain_lock_time = Duration::milliseconds(900);

enum JobVerdict : std::int8_t { accept_job = 1, release_job = 2, reject_job = 3 };

struct Sharer : PlainSeat {
    using PlainSeat::PlainSeat;

    std::string member() const { return client.host() + "-" + std::to_string(life); }

    bool is_first = false;
    std::int32_t life = 0;
    std::int32_t epoch = 0;
    Instant next_heartbeat;
    std::map<BrokerId, std::int32_t> session_epochs;  // The next one.
};

class Share final : public Crew<Sharer> {
public:
    using Crew::Crew;

    std::string name() const override { return "members of the share group"; }
    std::string obstacle() const override { return obstacle_; }

private:
    using Jobs = std::vector<Checker::Acquisition>;

    void take_seat(int number, Sharer* seat) override { seat->is_first = number == 0; }

    io::Task<void> step(Sharer* seat) override {
        if (!is_prepared_) {
            if (!seat->is_first) co_return;
            is_prepared_ = co_await prepare(&seat->client);
            co_return;
        }
        co_await heartbeat(seat);
        const Partition partition = load_.any_partition(seat->client);
        co_await work(seat, partition);
    }

    io::Task<void> finish(Sharer* seat) override {
        if (!seat->is_first) co_return;
        std::map<TopicPartition, Offset> starts;
        const std::vector<Partition> partitions = load_.partitions(0);
        for (const Partition& partition : partitions) {
            obstacle_ = "; the share group does not finish " + text(partition);
            const TopicPartition id{load_.topic(partition.topic).id,
                                    PartitionIndex(partition.index)};
            while (!load_.abandoned && !starts.contains(id)) {
                co_await heartbeat(seat);
                co_await work(seat, partition);
                const std::optional<Offset> start = co_await start_without_lag(seat, partition);
                if (start) starts[id] = *start;
                io::Sleep sleep(seat->client.clock(),
                                seat->client.after(Duration::milliseconds(1)));
                co_await sleep;
            }
        }
        obstacle_ = "; the dead letters cannot be read";
        for (std::optional<Offset> next = Offset(0); next && !load_.abandoned;) {
            next = co_await read_dead_letters(&seat->client, *next);
        }
        if (load_.abandoned) co_return;
        obstacle_.clear();
        for (const auto& each : starts)
            load_.ledger.each([&](Checker& to) { to.share_start_read(each.first, each.second); });
    }

    // A broker that knows the dead-letter topic also knows the settings, which come before it.
    io::Task<bool> prepare(Client* client) {
        wire::IncrementalAlterConfigsRequest settings;
        settings.resources.push_back(
            {32,
             sharing_group,
             {{"share.auto.offset.reset", 0, "earliest"},
              {"share.release.backoff.mode", 0, client->random().chance(1, 2) ? "none" : "fixed"},
              {"share.release.backoff.ms", 0, "30"},
              {"errors.deadletterqueue.topic.name", 0, dead_letter_partition.topic},
              {"errors.deadletterqueue.copy.record.enable", 0, "true"}}});
        WireClient* any = &client->wire();
        auto set = co_await any->ask<wire::IncrementalAlterConfigsResponse>(settings, 1, patience);
        if (!set.ok() || set->responses.at(0).error_code != ErrorCode::none) co_return false;
        TopicSpec spec = load_.topics.front().spec;
        spec.name = dead_letter_partition.topic;
        spec.partitions = 1;
        spec.config["errors.deadletterqueue.group.enable"] = "true";
        const auto created = co_await create_and_find(&load_, client, spec);
        if (!created.ok()) co_return false;
        wire::MetadataRequest look;
        look.topics.emplace().emplace_back().name = spec.name;
        look.allow_auto_topic_creation = false;
        for (std::int32_t id = 0; id < static_cast<std::int32_t>(client->route().broker_count());
             ++id) {
            WireClient* broker = &client->route().broker(BrokerId(id));
            auto found = co_await broker->ask<wire::MetadataResponse>(look, 12, patience);
            if (!found.ok() || found->topics.at(0).error_code != ErrorCode::none) co_return false;
        }
        co_return true;
    }

    io::Task<void> heartbeat(Sharer* seat) {
        Client& client = seat->client;
        if (client.clock().now() < seat->next_heartbeat) co_return;
        WireClient* coordinator = co_await client.route().to_coordinator(sharing_group);
        if (!coordinator) co_return;
        wire::ShareGroupHeartbeatRequest request{sharing_group, seat->member(), seat->epoch};
        if (seat->epoch == 0) {
            request.subscribed_topic_names.emplace();
            for (const Topic& topic : load_.topics)
                request.subscribed_topic_names->push_back(topic.spec.name);
        }
        auto answer =
            co_await coordinator->ask<wire::ShareGroupHeartbeatResponse>(request, 1, patience);
        const bool is_member = answer.ok() && answer->error_code == ErrorCode::none;
        seat->epoch = is_member ? answer->member_epoch : 0;
        if (is_member) seat->next_heartbeat = client.after(Duration::seconds(1));
        if (!is_member) client.route().forget_coordinator(sharing_group);
    }

    // Fetches from the partition's leader, and from whatever else the session there has.
    io::Task<void> work(Sharer* seat, Partition partition) {
        Client& client = seat->client;
        WireClient* leader = co_await client.route().to_leader(partition);
        if (!leader) co_return;
        const BrokerId broker = std::max(client.route().leader_of(partition).broker, BrokerId(0));
        const Instant locked_until = client.after(certain_lock_time);
        load_.ledger.each([&](Checker& checker) { checker.jobs_requested(client.id()); });
        const Jobs jobs = co_await fetch(seat, broker, partition);
        if (jobs.empty()) co_return;

        const bool misbehaves = !load_.stopping && client.random().chance(1, 20);
        if (misbehaves && client.random().chance(1, 2)) {
            for (const auto& [id, epoch] : seat->session_epochs)
                client.route().broker(id).disconnect();
            seat->session_epochs.clear();
            seat->epoch = 0;
            ++seat->life;
            co_return;
        }
        const auto busy =
            Duration::milliseconds(client.random().between(0, misbehaves ? 1500 : 40));
        io::Sleep sleep(client.clock(), client.after(busy));
        co_await sleep;
        load_.ledger.each([&](Checker& checker) { checker.jobs_decided(client.id()); });
        const bool is_in_time = client.clock().now() < locked_until;
        const bool has_session = co_await acknowledge(seat, broker, jobs);
        if (has_session && is_in_time)
            load_.ledger.each([&](Checker& checker) { checker.jobs_were_held(client.id()); });
    }

    io::Task<Jobs> fetch(Sharer* seat, BrokerId broker, Partition partition) {
        Client& client = seat->client;
        Prng& random = client.random();
        wire::ShareFetchRequest request{sharing_group, seat->member(),
                                        seat->session_epochs[broker]++};
        request.max_wait_ms = static_cast<std::int32_t>(random.between(0, 200));
        request.min_bytes = random.chance(1, 8) ? 1000 : 1;
        request.max_bytes = random.chance(1, 8) ? 300 : 1 << 20;
        request.max_records =
            static_cast<std::int32_t>(random.between(1, load_.stopping ? 500 : 40));
        request.share_acquire_mode = static_cast<std::int8_t>(random.below(2));
        request.is_extended = random.chance(1, 2);
        request.topics.push_back(
            {load_.topic(partition.topic).id, {{PartitionIndex(partition.index), {}}}});
        WireClient* leader = &client.route().broker(broker);
        auto answer = co_await leader->ask<wire::ShareFetchResponse>(request, 2, patience);
        Jobs jobs;
        if (!answer.ok() || answer->error_code != ErrorCode::none) {
            seat->session_epochs[broker] = 0;
            client.route().forget(partition);
            co_return jobs;
        }
        for (const auto& topic : answer->responses) {
            for (const auto& got : topic.partitions) {
                if (got.error_code != ErrorCode::none) {
                    // The session is opened anew, without that partition.
                    seat->session_epochs[broker] = 0;
                    client.route().forget(partition);
                }
                for (const auto& [first, last, count, was_abandoned] : got.acquired_records) {
                    jobs.push_back({broker,
                                    no_leader_epoch,
                                    {topic.topic_id, got.partition_index},
                                    first,
                                    last,
                                    count});
                    load_.ledger.each(
                        [&](Checker& to) { to.jobs_received(client.id(), jobs.back()); });
                }
                check_delivered(got);
            }
        }
        // The acknowledgement still goes through the old session.
        if (!jobs.empty()) seat->session_epochs[broker] = request.share_session_epoch + 1;
        co_return jobs;
    }

    void check_delivered(const wire::ShareFetchResponse::PartitionData& got) {
        const auto read = read_records(got.records.value_or(Rope()), codecs_, load_.batches);
        for (const auto& [first, last, count, was_abandoned] : got.acquired_records) {
            const auto is_acquired = [&, from = first, to = last](const ReadRecord& each) {
                return each.offset >= from && each.offset <= to && !each.record.damaged;
            };
            if (read.ok() && std::ranges::count_if(*read, is_acquired) == last - first + 1)
                continue;
            load_.ledger.each([](Checker& checker) {
                checker.response_garbled("a ShareFetch response lacks records that it acquires");
            });
        }
    }

    // Returns whether the session has lasted until now.
    io::Task<bool> acknowledge(Sharer* seat, BrokerId broker, Jobs jobs) {
        Prng& random = seat->client.random();
        wire::ShareAcknowledgeRequest request{sharing_group, seat->member(),
                                              seat->session_epochs[broker]++};
        std::map<TopicPartition, std::vector<Offset>> accepted;
        for (const Checker::Acquisition& job : jobs) {
            if (!accepted.contains(job.partition))
                request.topics.push_back({job.partition.topic, {{job.partition.partition, {}}}});
            std::vector<Offset>& offsets = accepted[job.partition];
            std::vector<std::int8_t> verdicts;
            for (Offset offset = job.first; offset <= job.last; ++offset) {
                // Some records fail in every try.
                const bool fails = offset.value() % 97 == 0 || random.chance(1, 10);
                verdicts.push_back(!fails                 ? accept_job
                                   : random.chance(1, 10) ? reject_job
                                                          : release_job);
                if (fails) continue;
                offsets.push_back(offset);
                load_.ledger.each(
                    [&](Checker& checker) { checker.accept_sent(job.partition, offset); });
            }
            const auto delay_ms =
                static_cast<std::int32_t>(random.chance(1, 4) ? random.between(0, 500) : -1);
            request.topics.back().partitions.back().acknowledgement_batches.push_back(
                {job.first, job.last, std::move(verdicts), delay_ms, random.chance(1, 10)});
        }
        WireClient* leader = &seat->client.route().broker(broker);
        auto answer = co_await leader->ask<wire::ShareAcknowledgeResponse>(request, 2, patience);
        if (!answer.ok() || answer->error_code != ErrorCode::none) {
            seat->session_epochs[broker] = 0;
            co_return false;
        }
        for (const auto& topic : answer->responses) {
            for (const auto& got : topic.partitions) {
                if (got.error_code != ErrorCode::none) continue;
                ++progress_;
                const TopicPartition id{topic.topic_id, got.partition_index};
                for (const Offset offset : accepted[id])
                    load_.ledger.each(
                        [&](Checker& checker) { checker.accept_confirmed(id, offset); });
            }
        }
        co_return true;
    }

    io::Task<std::optional<Offset>> start_without_lag(Sharer* seat, Partition partition) {
        Route* route = &seat->client.route();
        WireClient* coordinator = co_await route->to_coordinator(sharing_group);
        if (!coordinator) co_return std::nullopt;
        wire::DescribeShareGroupOffsetsRequest request;
        request.groups.push_back({sharing_group, {}});
        request.groups[0].topics.emplace().push_back(
            {partition.topic, {PartitionIndex(partition.index)}});
        auto answer = co_await coordinator->ask<wire::DescribeShareGroupOffsetsResponse>(request, 1,
                                                                                         patience);
        if (!answer.ok() || answer->groups.at(0).error_code != ErrorCode::none) {
            route->forget_coordinator(sharing_group);
            co_return std::nullopt;
        }
        const auto& standing = answer->groups[0].topics.at(0).partitions.at(0);
        if (standing.lag != 0) co_return std::nullopt;
        co_return standing.start_offset;
    }

    // Returns where to go on, or nothing at the end.
    io::Task<std::optional<Offset>> read_dead_letters(Client* client, Offset from) {
        io::Sleep sleep(client->clock(), client->after(Duration::milliseconds(10)));
        co_await sleep;
        // The end is unknown while a new leader's high watermark is behind.
        const Result<Offset> end = co_await find_high_watermark(client, dead_letter_partition);
        if (end.ok() && from >= *end) co_return std::nullopt;
        WireClient* leader = co_await client->route().to_leader(dead_letter_partition);
        if (!leader) co_return from;
        wire::FetchRequest request;
        auto& wanted = request.topics.emplace_back();
        wanted.topic = dead_letter_partition.topic;
        wanted.partitions.emplace_back().fetch_offset = from;
        wanted.partitions[0].partition_max_bytes = 1 << 20;
        auto answer = co_await leader->ask<wire::FetchResponse>(request, newest_by_name, patience);
        client->route().forget(dead_letter_partition);
        if (!answer.ok() || answer->responses.empty()) co_return from;
        const auto& records = answer->responses[0].partitions.at(0).records;
        co_return note_dead_letters(records.value_or(Rope()).flatten().value_or(Bytes()), from);
    }

    Offset note_dead_letters(const Bytes& batches, Offset next) {
        record::BatchWalker walker(batches.view());
        while (const auto batch = walker.next().value()) {
            record::RecordReader reader(*batch, batch->records());
            while (const auto letter = reader.next().value()) {
                std::map<std::string_view, std::string> facts;
                letter->for_each_header([&](const record::RecordHeader& header) {
                    facts[header.key].assign(header.value->begin(), header.value->end());
                });
                const TopicPartition source{
                    load_.topic(facts["__dlq.errors.topic"]).id,
                    PartitionIndex(std::stoi(facts["__dlq.errors.partition"]))};
                const Offset offset(std::stoll(facts["__dlq.errors.offset"]));
                load_.ledger.each(
                    [&](Checker& checker) { checker.dead_letter_read(source, offset); });
            }
            next = batch->next_offset();
        }
        return next;
    }

    bool is_prepared_ = false;
    std::string obstacle_;
    record::Codecs codecs_;
};

}  // namespace

std::unique_ptr<Workload> make_share(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<Share>(load, spec);
}

}  // namespace pabal::sim
