// Produce: appends a record batch to each of the partitions.
//
// 3     record batch v2, transactional id; 0 to 2 are rejected (KIP-896) but listed for librdkafka
// 5     log start offset · 7 zstd (KIP-110) · 8 record errors (KIP-467)
// 10    current leader (KIP-951) · 11 TRANSACTION_ABORTABLE, 12 implicit AddPartitionsToTxn
//       (KIP-890) · 13 topic ids (KIP-516)
//
// The handler appends all batches, each on the shard of its partition. Then the connection's next
// Produce begins, while this one waits for its acknowledgements; broker/append_lane.h lets it begin
// earlier, and then their batches for one partition share a write. Before the first batch of a
// transaction in a partition, the transaction's coordinator verifies that the partition is part of
// the transaction or, from version 12 on, adds it. If a transaction of this producer ends in the
// partition in the meantime, the handler asks the coordinator once more.
//
// Differences from Kafka: if a request names a partition twice, both batches are appended and
// answered; Kafka keeps only the second. A gap in the sequence numbers is reported only after the
// current end of the log is committed, which proves that this broker is still the leader. After
// a refused batch, the producer's later batches are refused until it comes again. A restore
// sends many batches with their own offsets; see metadata/restores.h.
#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "broker/access.h"
#include "broker/current_leader.h"
#include "broker/dispatch.h"
#include "broker/faults/traffic_meter.h"
#include "broker/imitation.h"
#include "metadata/restores.h"
#include "record/record_batch.h"
#include "runtime/coordinators/participation.h"
#include "runtime/partitions/restored_batches.h"
#include "runtime/partitions/split.h"
#include "wire/produce.h"

namespace pabal::broker {
namespace {

using PartitionResponse = wire::ProduceResponse::PartitionProduceResponse;
using replication::RequiredAcks;

// As in Kafka, clients with this id may write to internal topics.
constexpr std::string_view admin_client_id = "__admin_client";

// The batch for one partition.
struct Produced {
    std::optional<Bytes> records;
    PartitionResponse* response;
    // Unless it is appended at once or refused; complete after Partition::append_waiting.
    std::optional<runtime::AppendOutcome> outcome{};
    // An earlier batch of its producer that did not reach the partition.
    std::optional<runtime::RefusedBatch> refused_before{};

    // The remaining fields are for a response that has to wait.
    bool waits = false;
    std::weak_ptr<runtime::Partition> appended_to{};
    Offset end{};
    bool awaits_flush = false;
    bool needs_confirmation = false;
    std::uint32_t reign = 0;
    // The result of the wait. The default stands if the partition was deleted before it.
    ErrorCode waited = ErrorCode::not_leader_or_follower;

    bool has_gap() const { return response->error_code == ErrorCode::out_of_order_sequence_number; }
};
using Batches = runtime::Split<Produced>;

// Returns the batch's header if the batch is transactional and well-formed.
std::optional<record::RecordBatchView> transactional(const std::optional<Bytes>& records) {
    if (!records) return std::nullopt;
    auto batch = record::RecordBatchView::parse(records->view());
    if (!batch.ok() || !batch->is_transactional()) return std::nullopt;
    return std::move(*batch);
}

bool is_required_acks(std::int16_t acks) {
    return acks >= -1 && acks <= 1;
}

void refuse(PartitionResponse* response, ErrorCode error, std::string message = {}) {
    response->error_code = error;
    response->base_offset = Offset(-1);
    if (!message.empty()) response->error_message = std::move(message);
}

// Returns the batch as one slice. Nothing is copied, because a frame is contiguous.
std::optional<Bytes> one_piece(const std::optional<Rope>& records) {
    if (!records || records->empty()) return std::nullopt;
    return records->flatten();
}

// Rejects a batch because of its transaction. Temporary errors become NOT_ENOUGH_REPLICAS, after
// which all clients simply retry.
void refuse_participation(PartitionResponse* response, ErrorCode error, int version) {
    constexpr int first_version_with_abortable = 11;
    switch (error) {
        case ErrorCode::concurrent_transactions:
        case ErrorCode::network_exception:
        case ErrorCode::coordinator_load_in_progress:
        case ErrorCode::coordinator_not_available:
        case ErrorCode::not_coordinator:
            refuse(response, ErrorCode::not_enough_replicas,
                   "the transaction's coordinator could not verify the partition: " +
                       std::string(error_name(error)));
            return;
        case ErrorCode::transaction_abortable:
            if (version < first_version_with_abortable) error = ErrorCode::invalid_txn_state;
            refuse(response, error, "the partition is not part of the transaction");
            return;
        default: refuse(response, error);
    }
}

void set_outcome(const runtime::AppendOutcome& outcome, PartitionResponse* response) {
    response->error_code = outcome.error;
    response->base_offset = outcome.base_offset;
    response->log_append_time_ms = outcome.append_time.milliseconds;
    response->log_start_offset = outcome.log_start_offset;
    if (outcome.error == ErrorCode::none) return;
    if (!outcome.message.empty()) response->error_message = outcome.message;
    response->record_errors.reserve(outcome.record_errors.size());
    for (const auto& record : outcome.record_errors)
        response->record_errors.push_back({record.batch_index, record.message});
}

// The outcome of a batch that was not passed on to its partition.
runtime::AppendOutcome refused_in(std::uint32_t reign) {
    runtime::AppendOutcome outcome;
    outcome.reign = reign;
    return outcome;
}

void end_wait(const Produced& batch) {
    // A sequence gap is the producer's error only if this broker is still the leader. Otherwise the
    // missing batches may be with the new leader.
    if (batch.has_gap() && batch.waited == ErrorCode::not_enough_replicas_after_append) return;
    if (batch.waited == ErrorCode::none) return;
    batch.response->error_message.reset();
    refuse(batch.response, batch.waited);
}

// The steps of one request. The other shards only read it, and write to their own batches.
class Produce {
public:
    Produce(Context* context, RequestContext* request, wire::ProduceRequest* message)
        : context_(context),
          meter_(TrafficMeter::of(*context)),
          request_(request),
          message_(message),
          access_(context, request),
          acks_(static_cast<RequiredAcks>(message->acks)),
          gathers_(request->may_be_followed &&
                   request->peer->gathering.should_wait(
                       request->size_bytes, context->partitions.turn().shortest_bytes())),
          restores_(message->transactional_id == metadata::restore_link),
          all_at_once_(request->peer->append_lane.is_empty() && !gathers_ && !restores_) {}

    // Gives each partition its place in the response, and adds those that need further steps to
    // `batches`.
    void split(wire::ProduceResponse* response, Batches* batches) {
        response->responses.reserve(message_->topic_data.size());
        const Status transaction = check_transactional_id();
        EarlyRefusals& early = request_->peer->early_refusals;
        for (auto& data : message_->topic_data) {
            const runtime::Topic* topic = find_topic(data.name, data.topic_id);
            const Error refusal =
                transaction.ok() ? refusal_of(topic, data.name) : transaction.error();
            auto& topic_response = response->responses.emplace_back();
            topic_response.name = std::move(data.name);
            topic_response.topic_id = data.topic_id;
            topic_response.partition_responses.reserve(data.partition_data.size());
            for (const auto& each : data.partition_data) {
                auto* result = &topic_response.partition_responses.emplace_back();
                result->index = each.index;
                const EarlyRefusals::Target target{topic_response.name, data.topic_id, each.index};
                if (refusal.code != ErrorCode::none) {
                    refuse(result, refusal.code, refusal.message);
                    if (each.records) early.add(target, *each.records, refusal.code);
                    continue;
                }
                if (const Status enough = check_replica_count(*topic, each.index); !enough.ok()) {
                    refuse(result, enough.error().code, enough.error().message);
                    if (each.records) early.add(target, *each.records, result->error_code);
                    continue;
                }
                Produced batch{one_piece(each.records), result};
                if (!early.empty() && batch.records && topic->route(each.index))
                    batch.refused_before = early.take(target, *batch.records);
                if (!append_at_once(topic->partition(each.index), &batch)) {
                    refuse(result, batches->add(topic, each.index, std::move(batch)));
                    if (each.records && !topic->route(each.index))
                        early.add(target, *each.records, result->error_code);
                } else if (batch.waits) {
                    batches->add(topic, each.index, std::move(batch));
                } else {
                    request_->peer->affinity.used(context_->siblings.here());
                }
            }
        }
    }
    bool gathers() const { return gathers_; }
    bool has_appended_all() const { return all_at_once_; }

    io::Task<void> append(io::ShardId shard, std::span<Batches::Part> parts,
                          io::Turnstile* arrivals) const {
        Context* context = context_->siblings[shard];
        std::optional<io::Turnstile::Pass> pass;
        if (arrivals) co_await pass.emplace(arrivals, &context->clock).admitted();
        auto participation = participation_of(*context, parts);
        if (participation.must_ask()) {
            const bool holds = co_await participation.ask();
            if (!holds) participation = participation_of(*context, parts);
            if (!holds && participation.must_ask()) co_await participation.ask();
        }
        std::size_t since_turn_bytes = 0;
        for (Batches::Part& part : parts) {
            if (part.item.waits) continue;  // It was appended at once.
            if (since_turn_bytes >= context->partitions.turn().bytes()) {
                since_turn_bytes = 0;
                io::Turn turn(context->clock);
                co_await turn;
            }
            runtime::Partition* partition = part.partition.get();
            if (restores_) {
                const Bytes batches = part.item.records.value_or(Bytes());
                since_turn_bytes += batches.size();
                auto restored = co_await runtime::append_restored(partition, batches);
                part.item.outcome = std::move(restored);
                continue;
            }
            if (part.item.refused_before) partition->note_refused(*part.item.refused_before);
            if (!accept(participation, part)) continue;
            const Bytes& records = *part.item.records;
            runtime::AppendOutcome* outcome = &part.item.outcome.emplace();
            since_turn_bytes += records.size() + runtime::batch_overhead_bytes;
            if (partition->appends_at_once(records)) {
                partition->append_soon(records, acks_, allows_zstd(), outcome);
                continue;
            }
            bool accepted = true;
            const auto accept_again = [&] { return accepted = accept(participation, part); };
            const std::function<bool()> again = std::cref(accept_again);  // Allocates nothing.
            co_await partition->append_soon_in_turns(records, acks_, allows_zstd(), again, outcome);
            if (!accepted) part.item.outcome.reset();
        }
        if (pass) {
            // The requests behind this one add their batches, which then share its writes.
            pass->leave();
            io::Turn turn(context->clock);
            co_await turn;
        }
        for (Batches::Part& part : parts) {
            if (part.item.waits) continue;
            part.partition->append_waiting();
            const std::optional<runtime::AppendOutcome>& outcome = part.item.outcome;
            if (outcome) set_outcome(*outcome, part.item.response);
            note_wait(outcome.value_or(refused_in(part.item.reign)), *part.partition, part.item);
        }
    }

    io::Task<void> acknowledge(std::span<Batches::Part> parts, Instant deadline) const {
        for (Batches::Part& part : parts) {
            Produced& batch = part.item;
            const RequiredAcks needed = batch.has_gap() ? RequiredAcks::all : acks_;
            // The replica may have been removed and created again.
            if (batch.appended_to.lock() != part.partition) continue;
            batch.waited = co_await part.partition->acknowledged(batch.end, batch.awaits_flush,
                                                                 batch.reign, needed, deadline);
            if (batch.needs_confirmation && batch.waited == ErrorCode::none)
                batch.waited = co_await part.partition->confirm_leadership(batch.reign, deadline);
            if (meter_ && batch.waited == ErrorCode::none && !batch.has_gap())
                note_acknowledged(*part.partition, batch);
        }
    }

    // Notes the first error, and names the leaders of partitions that this broker does not lead.
    void finish(wire::ProduceResponse* response) {
        for (auto& topic_response : response->responses) {
            for (auto& result : topic_response.partition_responses) {
                request_->failed(result.error_code);
                if (result.error_code != ErrorCode::not_leader_or_follower ||
                    request_->version < 10)
                    continue;
                const auto* topic = find_topic(topic_response.name, topic_response.topic_id);
                if (!topic) continue;
                add_current_leader(response, &result, topic->image->partition(result.index),
                                   *context_->image(), request_->peer->listener_name,
                                   context_->broker_id);
            }
        }
        if (acks_ != RequiredAcks::none) return;
        // Without a response, closing the connection is the only way to report an error.
        request_->close_connection = request_->first_error != ErrorCode::none;
        request_->suppress_reply = true;
    }

private:
    bool allows_zstd() const { return request_->version >= 7; }
    bool by_id() const { return request_->version >= 13; }
    const runtime::Topic* find_topic(std::string_view name, const TopicId& id) const {
        return by_id() ? context_->partitions.topic(id) : context_->partitions.topic(name);
    }

    // As in Kafka, the transactional id matters only if the request has a transactional batch.
    Status check_transactional_id() const {
        if (!access_.is_restricted() || !message_->transactional_id) return Status();
        if (restores_)
            return access_.check(AclOperation::alter, AclResource::cluster, cluster_resource_name);
        for (const auto& topic : message_->topic_data) {
            for (const auto& partition : topic.partition_data) {
                if (transactional(one_piece(partition.records)))
                    return access_.check(AclResource::transactional_id,
                                         *message_->transactional_id);
            }
        }
        return Status();
    }

    Error refusal_of(const runtime::Topic* topic, std::string_view name) const {
        if (access_.is_restricted()) {
            if (!by_id()) PABAL_TRY(access_.check(AclResource::topic, name));
            if (by_id() && topic) PABAL_TRY(access_.check_topic_id(topic->id(), topic->name()));
        }
        if (!is_required_acks(message_->acks)) return {ErrorCode::invalid_required_acks, {}};
        if (!topic)
            return {by_id() ? ErrorCode::unknown_topic_id : ErrorCode::unknown_topic_or_partition,
                    {}};
        if (is_internal_topic(topic->name()) && request_->client_id != admin_client_id) {
            return {ErrorCode::invalid_topic_exception,
                    "clients cannot write to the internal topic " + topic->name()};
        }
        const metadata::TopicLink& link = topic->config->link;
        if (link.refuses_writes() && !restores_ && !SABOTAGED("copy-accepts-writes")) {
            Error refusal = link.refusal(topic->name());
            // Producers retry until the restore has ended.
            if (metadata::is_being_restored(link)) refusal.code = ErrorCode::not_enough_replicas;
            return refusal;
        }
        return {ErrorCode::none, {}};
    }

    Status check_replica_count(const runtime::Topic& topic, PartitionIndex index) const {
        const std::int32_t min_in_sync = topic.config->min_in_sync_replicas;
        const auto* partition = topic.image->partition(index);
        if (!partition || std::ssize(partition->replicas) >= min_in_sync) return {};
        if (acks_ != RequiredAcks::all || restores_) return {};
        return Imitation(*context_, *request_).refuse_few_replicas(*partition, min_in_sync);
    }

    // The usual case needs no coroutine: small batches for this shard, outside of transactions.
    bool append_at_once(runtime::Partition* partition, Produced* batch) {
        runtime::Partitions& here = context_->partitions;
        all_at_once_ = all_at_once_ && partition && batch->records && !here.has_move_under_way() &&
                       at_once_bytes_ < here.turn().bytes() &&
                       partition->appends_at_once(*batch->records) &&
                       !transactional(batch->records) && !batch->refused_before;
        if (!all_at_once_) return false;
        at_once_bytes_ += batch->records->size() + runtime::batch_overhead_bytes;
        const auto outcome = partition->append(*batch->records, acks_, allows_zstd());
        set_outcome(outcome, batch->response);
        note_wait(outcome, *partition, *batch);
        return true;
    }

    runtime::Participation participation_of(const Context& context,
                                            std::span<Batches::Part> parts) const {
        constexpr int first_version_that_adds = 12;
        runtime::Participation participation(context.transactions, message_->transactional_id,
                                             request_->version >= first_version_that_adds);
        if (!message_->transactional_id || restores_) return participation;
        for (const Batches::Part& part : parts) {
            if (const auto batch = transactional(part.item.records))
                participation.include(*part.partition, *batch);
        }
        return participation;
    }

    // Returns whether the batch may be appended now. If not, its response says why.
    bool accept(const runtime::Participation& participation, Batches::Part& part) const {
        PartitionResponse* response = part.item.response;
        part.item.reign = part.partition->reign();
        const auto batch = transactional(part.item.records);
        const auto verdict = batch ? participation.check(*part.partition, *batch) : ErrorCode::none;
        if (!part.item.records) {
            refuse(response, ErrorCode::invalid_record,
                   "the request has no record batch for the partition");
        } else if (batch && !message_->transactional_id) {
            refuse(response, ErrorCode::transactional_id_authorization_failed,
                   "the batch is transactional, but the request has no transactional id");
        } else if (verdict == ErrorCode::out_of_order_sequence_number) {
            refuse(response, verdict,
                   "the first batch of the transaction must have sequence number 0");
        } else if (verdict != ErrorCode::none) {
            refuse_participation(response, verdict, request_->version);
            part.partition->refuse(*part.item.records, response->error_code);
        } else {
            return true;
        }
        return false;
    }

    void note_wait(const runtime::AppendOutcome& outcome, runtime::Partition& partition,
                   Produced& batch) const {
        if (batch.has_gap()) {
            const bool still_leads = partition.log() && partition.reign() == outcome.reign;
            if (still_leads) batch.end = partition.log()->log_end_offset();
            batch.waits = acks_ != RequiredAcks::none &&
                          (!still_leads || partition.high_watermark() < batch.end);
        } else if (batch.response->error_code == ErrorCode::none) {
            batch.end = outcome.end_offset;
            batch.waits = partition.must_wait(outcome, acks_);
            if (meter_ && batch.records) {
                meter_->note_written(partition, *batch.records, outcome.base_offset, batch.end);
                if (!batch.waits) note_acknowledged(partition, batch);
            }
        }
        if (!batch.waits) return;
        batch.appended_to = partition.weak_from_this();
        batch.awaits_flush = outcome.awaits_flush;
        batch.needs_confirmation = outcome.needs_confirmation;
        batch.reign = outcome.reign;
    }

    void note_acknowledged(const runtime::Partition& partition, const Produced& batch) const {
        if (acks_ != RequiredAcks::none)
            meter_->note_acknowledged(partition, batch.response->base_offset, batch.end);
    }

    Context* context_;
    std::optional<TrafficMeter> meter_;
    RequestContext* request_;
    wire::ProduceRequest* message_;
    Access access_;
    RequiredAcks acks_;
    bool gathers_;
    bool restores_;
    bool all_at_once_;
    std::size_t at_once_bytes_ = 0;
};

// Appends the batches after those of the connection's earlier requests.
// Invariant: requests-in-order.
io::Task<void> append_in_order(Context* context, RequestContext* request, const Produce* produce,
                               Batches* batches) {
    AppendLane& lane = request->peer->append_lane;
    if (!lane.admits(batches->only_shard())) {
        io::Gate emptied(context->clock);
        lane.open_when_empty(&emptied);
        co_await emptied.opened(Instant::never());
    }
    const auto shard = batches->only_shard();
    const bool takes_lane =
        shard && (*shard != context->siblings.here() || produce->gathers() || !lane.is_empty());
    io::Turnstile* arrivals = takes_lane ? lane.arrivals() : nullptr;
    const Batches::Work work = [produce, arrivals](io::ShardId there, auto parts) {
        return produce->append(there, parts, arrivals);
    };
    if (takes_lane) {
        lane.enter(*shard);
        request->appended();
    }
    co_await batches->run(work);
    if (takes_lane) lane.leave();
    const auto shared = [](const Batches::Part& part) {
        return part.item.outcome && part.item.outcome->shared_its_write;
    };
    if (produce->gathers())
        request->peer->gathering.waited(std::ranges::any_of(batches->parts(), shared));
}

}  // namespace

io::Task<wire::ProduceResponse> handle_produce(Context* context, RequestContext* request,
                                               wire::ProduceRequest message) {
    wire::ProduceResponse response;
    Produce produce(context, request, &message);
    Batches batches(&context->partitions);

    produce.split(&response, &batches);
    if (!produce.has_appended_all()) co_await append_in_order(context, request, &produce, &batches);
    request->appended();

    for (const auto& part : batches.parts()) request->peer->affinity.used(part.route->shard);
    std::erase_if(batches.parts(), [](const auto& part) { return !part.item.waits; });
    if (!batches.parts().empty()) {
        const Instant deadline =
            context->clock.now() + Duration::milliseconds(std::max(message.timeout_ms, 0));
        const Batches::Work work = [&produce, deadline](io::ShardId, auto parts) {
            return produce.acknowledge(parts, deadline);
        };
        co_await batches.run(work);
        for (const auto& part : batches.parts()) end_wait(part.item);
    }
    produce.finish(&response);
    co_return response;
}

}  // namespace pabal::broker
