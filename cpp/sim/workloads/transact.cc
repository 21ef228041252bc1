// The transactional producers. Each writes to several partitions in one transaction, often with the
// position of its group, and then commits or aborts it. Some disappear in the middle of a
// transaction and return with the same transactional id. The previous producer then continues for a
// while, as one does that does not know yet that it is fenced. Half of the producers behave like
// clients before KIP-890.
#include <map>
#include <optional>
#include <set>

#include "sim/client/records.h"
#include "sim/workloads/crew.h"
#include "wire/add_offsets_to_txn.h"
#include "wire/add_partitions_to_txn.h"
#include "wire/end_txn.h"
#include "wire/init_producer_id.h"
#include "wire/offset_fetch.h"
#include "wire/produce.h"
#include "wire/txn_offset_commit.h"

namespace pabal::sim {
namespace {

constexpr Duration first_wait = Duration::milliseconds(20);
constexpr Duration longest_wait = Duration::seconds(1);
// The number of times that a producer sends a batch whose result is unknown, before it aborts.
constexpr int attempts_max = 6;
constexpr int batches_max = 4;
// One in this many transactions is left open, lasts long, is aborted, or is the last one of its
// producer.
constexpr std::uint64_t abandoned_one_in = 8;
constexpr std::uint64_t long_one_in = 12;
constexpr std::uint64_t aborted_one_in = 4;
constexpr std::uint64_t gone_one_in = 8;
// One in this many producers disappears right after its request to end a transaction, if the
// scenario allows it.
constexpr std::uint64_t vanished_one_in = 2;
constexpr auto transactional_id = Route::Coordinated::transactional_id;

// How a client has to react to an error code.
enum class Fate { done, again, fenced, failed };

Fate fate_of(ErrorCode code) {
    switch (code) {
        case ErrorCode::none:
        case ErrorCode::duplicate_sequence_number: return Fate::done;
        case ErrorCode::invalid_producer_epoch:
        case ErrorCode::producer_fenced:
        case ErrorCode::invalid_producer_id_mapping: return Fate::fenced;
        case ErrorCode::out_of_order_sequence_number:
        case ErrorCode::unknown_producer_id:
        case ErrorCode::invalid_txn_state:
        case ErrorCode::transaction_abortable:
        case ErrorCode::corrupt_message:
        case ErrorCode::invalid_record:
        case ErrorCode::invalid_request:
        case ErrorCode::unsupported_version: return Fate::failed;
        default: return Fate::again;
    }
}

// A producer that was given the transactional id.
struct Identity {
    ProducerId id = no_producer_id;
    ProducerEpoch epoch = no_producer_epoch;
    // True if each end of a transaction increases the epoch and brokers add partitions themselves
    // (KIP-890).
    bool is_newer = false;
    std::map<Partition, std::int32_t> sequences;
};

struct Transactor : PlainSeat {
    using PlainSeat::PlainSeat;

    std::string id;  // Its transactional id.
    std::string group;
    Partition place;  // The partition whose positions the group commits.
    record::Codecs codecs;
    Identity producer;
    std::optional<Identity> fenced;
    std::int64_t next_number = 0;
    std::int64_t transaction = 0;  // Number of the last one.
    std::int64_t position = 0;
    std::set<Partition> partitions;  // Those that an older client has added to the transaction.
};

class Transact final : public Crew<Transactor> {
public:
    using Crew::Crew;

    std::string name() const override { return "transactional producers"; }

    void start() override {
        load_.has_transactions = true;
        Crew::start();
    }

private:
    void take_seat(int, Transactor* seat) override {
        const std::string number = std::to_string(seat->client.id());
        seat->id = "transactions-" + number;
        seat->group = "readers-" + number;
        seat->place = load_.any_partition(seat->client);
    }

    io::Task<void> step(Transactor* seat) override {
        if (!load_.may_write) co_return;
        if (seat->producer.id == no_producer_id) {
            co_await take_over(this, seat);
            co_return;
        }
        if (seat->fenced) co_await go_on_fenced(this, seat);
        co_await transact(this, seat);
        if (seat->client.random().chance(1, 4)) {
            co_await look(this, seat);
        }
    }

    // Reports the committed position of the group, once no open transaction hides it.
    io::Task<void> finish(Transactor* seat) override {
        bool reported = false;
        while (!reported && !load_.abandoned) {
            auto looked = co_await look(this, seat);
            reported = looked;
            if (!reported) co_await pause(seat, Duration::milliseconds(50));
        }
    }

    template <class Tell>
    void each(Tell tell) {
        load_.ledger.each(tell);
    }

    static io::Task<void> pause(Transactor* seat, Duration duration) {
        const Instant until = seat->client.after(duration);
        io::Sleep sleep(seat->client.clock(), until);
        co_await sleep;
    }

    // Waits while the logs are read.
    static io::Task<void> await_writing(Transact* self, Transactor* seat) {
        while (!self->load_.may_write && !self->load_.abandoned) {
            co_await pause(seat, Duration::milliseconds(10));
        }
    }

    // Sends one request to the coordinator of the transactional id. Returns nullopt without a
    // response.
    template <class Response, class Request>
    static io::Task<std::optional<Response>> ask(Transact* self, Transactor* seat, Request request,
                                                 int version) {
        co_await await_writing(self, seat);
        ++self->load_.writes_under_way;
        auto answer = co_await ask_now<Response>(self, seat, request, version);
        --self->load_.writes_under_way;
        co_return answer;
    }
    template <class Response, class Request>
    static io::Task<std::optional<Response>> ask_now(Transact* self, Transactor* seat,
                                                     Request request, int version) {
        std::string id = seat->id;
        WireClient* coordinator =
            co_await seat->client.route().to_coordinator(std::move(id), transactional_id);
        if (!coordinator) co_return std::nullopt;
        auto answer = co_await coordinator->ask<Response>(request, version, patience);
        if (!answer.ok()) {
            self->report_garbled(coordinator->garbled_response());
            seat->client.route().forget_coordinator(seat->id, transactional_id);
            co_return std::nullopt;
        }
        co_return std::optional<Response>(std::move(*answer));
    }

    // Forgets the coordinator if it has moved, so that it is looked up again.
    void heed(Transactor* seat, ErrorCode code) {
        if (code == ErrorCode::not_coordinator || code == ErrorCode::coordinator_not_available)
            seat->client.route().forget_coordinator(seat->id, transactional_id);
    }

    void report_garbled(const std::string& what) {
        if (what.empty()) return;
        each([&](Checker& checker) { checker.response_garbled(what); });
    }

    // --- start of a producer, which fences the previous one

    static io::Task<void> take_over(Transact* self, Transactor* seat) {
        auto& random = seat->client.random();
        wire::InitProducerIdRequest request;
        request.transactional_id = seat->id;
        request.transaction_timeout_ms = static_cast<std::int32_t>(random.between(1'000, 10'000));
        const int version = static_cast<int>(random.between(0, 5));
        auto answer = co_await ask<wire::InitProducerIdResponse>(self, seat, request, version);
        if (!answer) co_return;
        self->heed(seat, answer->error_code);
        if (answer->error_code != ErrorCode::none) co_return;
        seat->producer = Identity();
        seat->producer.id = answer->producer_id;
        seat->producer.epoch = answer->producer_epoch;
        seat->producer.is_newer = self->spec_.transaction_version >= 2 && random.chance(1, 2);
    }

    // Abandons the producer. The next step starts its successor.
    void leave(Transactor* seat) {
        seat->fenced = std::move(seat->producer);
        seat->producer = Identity();
    }

    // Continues as a producer that does not know yet that it is fenced. Every request must be
    // refused.
    static io::Task<void> go_on_fenced(Transact* self, Transactor* seat) {
        Identity old = *seat->fenced;
        if (seat->client.random().chance(1, 2)) seat->fenced.reset();
        const auto what = seat->client.random().below(3);
        if (what == 0) {
            auto batch = self->next_batch(*seat);
            batch.fenced = true;
            batch.transaction = 0;
            if (!old.is_newer) {
                auto added = co_await add(self, seat, &old, batch.partition);
                if (added == Fate::done) self->served(seat, "to add a partition to a transaction");
            }
            co_await deliver(self, seat, &old, batch);
        } else if (what == 1) {
            auto ended = co_await end_once(self, seat, &old, true);
            if (ended == Fate::done) self->served(seat, "to end a transaction");
        } else {
            auto committed = co_await commit_position(self, seat, &old, ++seat->position);
            if (committed == Fate::done) self->served(seat, "to commit an offset in a transaction");
        }
    }

    void served(Transactor* seat, const std::string& what) {
        each([&](Checker& checker) { checker.fenced_producer_served(seat->client.id(), what); });
    }

    // --- a transaction

    static io::Task<void> transact(Transact* self, Transactor* seat) {
        auto& random = seat->client.random();
        const std::int64_t number = ++seat->transaction;
        seat->partitions.clear();
        Identity* producer = &seat->producer;
        const auto batches = 1 + random.below(batches_max);
        Fate fate = Fate::done;
        std::map<Partition, std::int32_t> before_last_batch;
        for (std::uint64_t i = 0; fate == Fate::done && i < batches; ++i) {
            auto batch = self->next_batch(*seat);
            if (!producer->is_newer && !seat->partitions.contains(batch.partition)) {
                auto added = co_await add(self, seat, producer, batch.partition);
                fate = added;
                if (fate != Fate::done) break;
                seat->partitions.insert(batch.partition);
            }
            before_last_batch = producer->sequences;
            auto delivered = co_await deliver(self, seat, producer, batch);
            fate = delivered;
        }
        if (fate == Fate::done && random.chance(1, 2)) {
            const Offset position(++seat->position);
            self->each([&](Checker& checker) {
                checker.commit_requested(seat->group, seat->place, position);
                checker.commit_requested_in_transaction(seat->client.id(), number, seat->group,
                                                        seat->place, position);
            });
            auto committed = co_await commit_position(self, seat, producer, seat->position);
            fate = committed;
        }
        if (random.below(long_one_in) == 0) {
            const Duration longer = Duration::milliseconds(random.between(0, 12'000));
            co_await pause(seat, longer);
        }
        const bool is_abandoned = fate == Fate::fenced || random.below(abandoned_one_in) == 0;
        if (is_abandoned) {
            self->report_end(seat, number, TransactionEnd::aborted);
            self->leave(seat);
            co_return;
        }
        const bool commits = fate == Fate::done && random.below(aborted_one_in) != 0;
        if (self->spec_.reuses_sequences && !commits) producer->sequences = before_last_batch;
        co_await end(self, seat, number, commits);
        // After a batch with an unknown result, the producer cannot continue its sequence. Others
        // leave at random.
        const bool goes = fate != Fate::done || random.below(gone_one_in) == 0;
        if (goes && seat->producer.id != no_producer_id) self->leave(seat);
    }

    SentBatch next_batch(Transactor& seat) {
        auto& random = seat.client.random();
        SentBatch batch;
        batch.partition = load_.any_partition(seat.client);
        batch.client = seat.client.id();
        batch.idempotent = true;
        batch.transaction = seat.transaction;
        const auto count = 1 + random.below(static_cast<std::uint64_t>(spec_.batch_records_max));
        for (std::uint64_t i = 0; i < count; ++i) batch.numbers.push_back(seat.next_number++);
        return batch;
    }

    static io::Task<Fate> add(Transact* self, Transactor* seat, Identity* producer,
                              Partition partition) {
        wire::AddPartitionsToTxnRequest request;
        request.v3_and_below_transactional_id = seat->id;
        request.v3_and_below_producer_id = producer->id;
        request.v3_and_below_producer_epoch = producer->epoch;
        auto& topic = request.v3_and_below_topics.emplace_back();
        topic.name = partition.topic;
        topic.partitions.emplace_back(partition.index);
        Duration wait = first_wait;
        for (int attempt = 0; attempt < attempts_max && !self->load_.abandoned; ++attempt) {
            const int version = static_cast<int>(seat->client.random().between(0, 3));
            auto answer =
                co_await ask<wire::AddPartitionsToTxnResponse>(self, seat, request, version);
            if (answer && answer->results_by_topic_v3_and_below.size() == 1) {
                const auto& results = answer->results_by_topic_v3_and_below[0];
                const ErrorCode code = results.results_by_partition.at(0).partition_error_code;
                self->heed(seat, code);
                const Fate fate = fate_of(code);
                if (fate != Fate::again) co_return fate;
            }
            co_await pause(seat, wait);
            wait = std::min(wait + wait, longest_wait);
        }
        co_return Fate::failed;
    }

    // Sends the same batch until its result is known, or attempts_max is reached.
    static io::Task<Fate> deliver(Transact* self, Transactor* seat, Identity* producer,
                                  SentBatch batch) {
        record::BatchOptions options;
        options.compression_level = 1;
        options.producer_id = producer->id;
        options.producer_epoch = producer->epoch;
        options.base_sequence = producer->sequences[batch.partition];
        options.transactional = true;
        const Bytes bytes = build_batch(batch, options, seat->client.clock().wall_now(),
                                        seat->codecs, self->load_.batches);
        self->each([&](Checker& checker) { checker.sent(batch); });
        Duration wait = first_wait;
        for (int attempt = 0; attempt < attempts_max && !self->load_.abandoned; ++attempt) {
            co_await await_writing(self, seat);
            ++self->load_.writes_under_way;
            auto fate = co_await produce(self, seat, producer, batch, bytes);
            --self->load_.writes_under_way;
            if (fate == Fate::done) {
                producer->sequences[batch.partition] = record::sequence_after(
                    options.base_sequence, static_cast<std::int32_t>(batch.numbers.size()));
            }
            if (fate != Fate::again) co_return fate;
            seat->client.route().forget(batch.partition);
            co_await pause(seat, wait);
            wait = std::min(wait + wait, longest_wait);
        }
        co_return Fate::failed;
    }

    static io::Task<Fate> produce(Transact* self, Transactor* seat, Identity* producer,
                                  SentBatch batch, Bytes bytes) {
        auto& client = seat->client;
        const int version = producer->is_newer ? static_cast<int>(client.random().between(12, 13))
                                               : static_cast<int>(client.random().between(3, 11));
        wire::ProduceRequest request;
        request.transactional_id = seat->id;
        request.acks = batch.acks;
        request.timeout_ms = static_cast<std::int32_t>(patience.to_milliseconds());
        auto& topic = request.topic_data.emplace_back();
        if (version > newest_by_name) {
            topic.topic_id = self->load_.topic(batch.partition.topic).id;
        } else {
            topic.name = batch.partition.topic;
        }
        auto& data = topic.partition_data.emplace_back();
        data.index = PartitionIndex(batch.partition.index);
        data.records = Rope(bytes);
        auto* leader = co_await client.route().to_leader(batch.partition);
        if (!leader) co_return Fate::again;
        batch.leader_epoch = client.route().leader_of(batch.partition).epoch;
        auto answer = co_await leader->ask<wire::ProduceResponse>(request, version, patience);
        if (!answer.ok()) {
            self->report_garbled(leader->garbled_response());
            co_return Fate::again;
        }
        if (answer->responses.size() != 1 || answer->responses[0].partition_responses.size() != 1) {
            self->report_garbled(
                "the Produce response does not hold exactly the requested partition");
            co_return Fate::failed;
        }
        const auto& partition = answer->responses[0].partition_responses[0];
        if (partition.error_code == ErrorCode::none) {
            self->each(
                [&](Checker& checker) { checker.acknowledged(batch, partition.base_offset); });
        }
        const bool is_out_of_order =
            partition.error_code == ErrorCode::out_of_order_sequence_number;
        if (is_out_of_order && !batch.fenced) {
            const std::string why = partition.error_message.value_or("out of order");
            // Responses have no message before version 8.
            if (!partition.error_message || why.ends_with("last in the log: -1")) {
                self->each([&](Checker& checker) { checker.refused_after_marker(batch, why); });
            } else {
                self->each([&](Checker& checker) { checker.refused(batch, why); });
            }
        }
        co_return fate_of(partition.error_code);
    }

    // Commits the position of the group as a part of the transaction.
    static io::Task<Fate> commit_position(Transact* self, Transactor* seat, Identity* producer,
                                          std::int64_t position) {
        Duration wait = first_wait;
        bool added = producer->is_newer;
        for (int attempt = 0; attempt < attempts_max && !self->load_.abandoned; ++attempt) {
            Fate fate = Fate::done;
            if (!added) {
                auto added_group = co_await add_group(self, seat, producer);
                fate = added_group;
                added = fate == Fate::done;
            }
            if (fate == Fate::done) {
                co_await await_writing(self, seat);
                ++self->load_.writes_under_way;
                auto sent = co_await send_position(self, seat, producer, position);
                --self->load_.writes_under_way;
                fate = sent;
            }
            if (fate != Fate::again) co_return fate;
            co_await pause(seat, wait);
            wait = std::min(wait + wait, longest_wait);
        }
        co_return Fate::failed;
    }

    static io::Task<Fate> add_group(Transact* self, Transactor* seat, Identity* producer) {
        wire::AddOffsetsToTxnRequest request;
        request.transactional_id = seat->id;
        request.producer_id = producer->id;
        request.producer_epoch = producer->epoch;
        request.group_id = seat->group;
        const int version = static_cast<int>(seat->client.random().between(0, 4));
        auto answer = co_await ask<wire::AddOffsetsToTxnResponse>(self, seat, request, version);
        if (!answer) co_return Fate::again;
        self->heed(seat, answer->error_code);
        co_return fate_of(answer->error_code);
    }

    static io::Task<Fate> send_position(Transact* self, Transactor* seat, Identity* producer,
                                        std::int64_t position) {
        auto& route = seat->client.route();
        std::string group = seat->group;
        auto* coordinator = co_await route.to_coordinator(std::move(group));
        if (!coordinator) co_return Fate::again;
        wire::TxnOffsetCommitRequest request;
        request.transactional_id = seat->id;
        request.group_id = seat->group;
        request.producer_id = producer->id;
        request.producer_epoch = producer->epoch;
        auto& topic = request.topics.emplace_back();
        topic.name = seat->place.topic;
        topic.topic_id = self->load_.topic(topic.name).id;
        auto& partition = topic.partitions.emplace_back();
        partition.partition_index = PartitionIndex(seat->place.index);
        partition.committed_offset = Offset(position);
        partition.committed_metadata = "";
        auto& random = seat->client.random();
        const int version =
            static_cast<int>(producer->is_newer ? random.between(5, 6) : random.between(0, 4));
        auto answer =
            co_await coordinator->ask<wire::TxnOffsetCommitResponse>(request, version, patience);
        if (!answer.ok() || answer->topics.size() != 1) {
            route.forget_coordinator(seat->group);
            co_return Fate::again;
        }
        const Fate fate = fate_of(answer->topics[0].partitions.at(0).error_code);
        if (fate == Fate::again) route.forget_coordinator(seat->group);
        co_return fate;
    }

    // --- end of a transaction

    void report_end(Transactor* seat, std::int64_t number, TransactionEnd how) {
        each([&](Checker& checker) { checker.transaction_ended(seat->client.id(), number, how); });
        ++progress_;
    }

    // Ends the transaction, and repeats the request until the result is known.
    static io::Task<void> end(Transact* self, Transactor* seat, std::int64_t number, bool commits) {
        if (commits) {
            self->each([&](Checker& checker) { checker.commit_begun(seat->client.id(), number); });
        } else {
            self->report_end(seat, number, TransactionEnd::aborted);
        }
        if (self->spec_.vanishes && seat->client.random().below(vanished_one_in) == 0) {
            auto coordinator =
                co_await seat->client.route().to_coordinator(seat->id, transactional_id);
            if (coordinator) co_await vanish(seat, coordinator, commits);
            self->leave(seat);
            co_return;
        }
        Duration wait = first_wait;
        while (!self->load_.abandoned) {
            auto fate = co_await end_once(self, seat, &seat->producer, commits);
            if (fate == Fate::done) {
                if (commits) self->report_end(seat, number, TransactionEnd::committed);
                co_return;
            }
            if (fate != Fate::again) {
                self->leave(seat);
                co_return;
            }
            co_await pause(seat, wait);
            wait = std::min(wait + wait, longest_wait);
        }
    }

    // Requests the end of the transaction without waiting for the response.
    static io::Task<void> vanish(Transactor* seat, WireClient* coordinator, bool commits) {
        wire::EndTxnRequest request;
        request.transactional_id = seat->id;
        request.producer_id = seat->producer.id;
        request.producer_epoch = seat->producer.epoch;
        request.committed = commits;
        const int version = seat->producer.is_newer ? 5 : 4;
        const Duration short_while = Duration::milliseconds(seat->client.random().between(10, 50));
        auto ignored =
            co_await coordinator->ask<wire::EndTxnResponse>(request, version, short_while);
    }

    static io::Task<Fate> end_once(Transact* self, Transactor* seat, Identity* producer,
                                   bool commits) {
        wire::EndTxnRequest request;
        request.transactional_id = seat->id;
        request.producer_id = producer->id;
        request.producer_epoch = producer->epoch;
        request.committed = commits;
        const int version =
            producer->is_newer ? 5 : static_cast<int>(seat->client.random().between(0, 4));
        auto answer = co_await ask<wire::EndTxnResponse>(self, seat, request, version);
        if (!answer) co_return Fate::again;
        self->heed(seat, answer->error_code);
        const Fate fate = fate_of(answer->error_code);
        if (fate == Fate::done && producer->is_newer) {
            producer->id = answer->producer_id;
            producer->epoch = answer->producer_epoch;
            producer->sequences.clear();
        }
        co_return fate;
    }

    // --- committed position of the group

    static io::Task<bool> look(Transact* self, Transactor* seat) {
        auto& route = seat->client.route();
        std::string group = seat->group;
        auto* coordinator = co_await route.to_coordinator(std::move(group));
        if (!coordinator) co_return false;
        wire::OffsetFetchRequest request;
        request.require_stable = true;
        auto& wanted = request.groups.emplace_back();
        wanted.group_id = seat->group;
        auto& topic = wanted.topics.emplace().emplace_back();
        topic.name = seat->place.topic;
        topic.partition_indexes.emplace_back(seat->place.index);
        const int version = static_cast<int>(seat->client.random().between(8, 9));
        auto answer =
            co_await coordinator->ask<wire::OffsetFetchResponse>(request, version, patience);
        const bool is_answered = answer.ok() && answer->groups.size() == 1 &&
                                 answer->groups[0].error_code == ErrorCode::none &&
                                 answer->groups[0].topics.size() == 1;
        if (!is_answered) {
            route.forget_coordinator(seat->group);
            co_return false;
        }
        const auto& partition = answer->groups[0].topics[0].partitions.at(0);
        if (partition.error_code != ErrorCode::none) co_return false;
        self->each([&](Checker& checker) {
            checker.position_read(seat->group, seat->place, partition.committed_offset);
        });
        co_return true;
    }
};

}  // namespace

std::unique_ptr<Workload> make_transact(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<Transact>(load, spec);
}

}  // namespace pabal::sim
