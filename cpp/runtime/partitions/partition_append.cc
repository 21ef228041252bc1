// How the leader of a partition appends a batch: at once if that is little work, together with
// others if more are arriving, and otherwise without holding up the shard's other requests.

#include <algorithm>
#include <span>
#include <utility>

#include "base/probe.h"
#include "io/gate.h"
#include "log/planned_append.h"
#include "runtime/partitions/internal_topics.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"

namespace pabal::runtime {
namespace {

using replication::RequiredAcks;
using Validated = Expected<record::ValidatedBatch, record::RejectedBatch>;

record::Compression codec_of(const Bytes& records) {
    if (records.size() < record::header_size) return record::Compression::none;
    return static_cast<record::Compression>(records[record::attributes_position + 1] &
                                            record::compression_mask);
}

// Returns how many bytes of uncompressed records are validated in the shortest turn.
std::size_t validated_in_a_turn(const Bytes& records, const record::ValidationRules& rules,
                                const TurnLength& turn) {
    const std::size_t turn_bytes = turn.shortest_bytes();
    const record::Compression codec = codec_of(records);
    if (!rules.keep_codec && rules.codec != codec) return turn_bytes / 64;
    if (codec == record::Compression::none) return turn.checked_bytes();
    return codec == record::Compression::gzip ? turn_bytes / 4 : turn_bytes;
}

// Returns a guess at the size of the uncompressed records. Text shrinks to about a quarter.
std::size_t likely_inflated_bytes(const Bytes& records) {
    return codec_of(records) == record::Compression::none ? records.size() : 4 * records.size();
}

// Returns how long a write took for each of the shortest turns in it. Even a fast directory may
// need a millisecond for a megabyte.
Duration time_per_turn(Duration taken, std::size_t written_bytes, const TurnLength& turn) {
    const auto turn_count =
        static_cast<std::int64_t>(1 + (written_bytes - 1) / turn.shortest_bytes());
    return Duration::nanoseconds(taken.to_nanoseconds() / turn_count);
}

// Validates on the shard if that takes one turn, otherwise on another thread.
io::Task<Validated> validate_anywhere(PartitionContext* context, Bytes records,
                                      record::ValidationRules rules) {
    io::Ports* ports = context->storage->ports;
    const WallTime now = ports->clock.wall_now();
    record::ValidationRules brief = rules;
    brief.max_inflated_bytes =
        std::min(validated_in_a_turn(records, rules, context->turn), rules.max_inflated_bytes);
    // The work of an attempt that reaches this limit is lost.
    if (likely_inflated_bytes(records) <= brief.max_inflated_bytes) {
        Validated tried = record::validate(records, brief, now, context->codecs);
        if (tried.ok() || tried.error().error.code != ErrorCode::message_too_large) co_return tried;
    }
    REACHED("batch-is-validated-aside");
    std::optional<Validated> validated;
    std::function<void()> work = [&] {
        thread_local record::Codecs codecs;
        codecs.set_pause(ports->give_way);
        validated.emplace(record::validate(records, rules, now, codecs));
    };
    co_await ports->compute(work);
    co_return std::move(*validated);
}

}  // namespace

record::ValidationRules Partition::rules(bool zstd_allowed) const {
    record::ValidationRules rules = config_->rules;
    rules.zstd_allowed = zstd_allowed;
    return rules;
}

bool Partition::has_room_for(const Bytes& batches) {
    return directory_->headroom.admits(batches.size(), storage_->ports->disk, directory_->path);
}

Error Partition::no_room() const {
    return directory_->headroom.refusal(directory_->path);
}

bool Partition::appends_at_once(const Bytes& records) const {
    return writers_.is_free() && !directory_->pace.is_slow() && config_->rules.keep_codec &&
           records.size() <= context_->turn.bytes() &&
           codec_of(records) == record::Compression::none;
}

AppendOutcome Partition::append(const Bytes& records, RequiredAcks acks, bool zstd_allowed) {
    if (const ErrorCode error = may_append(acks); error != ErrorCode::none)
        return refuse(records, error);
    const io::Clock& clock = storage_->ports->clock;
    const WallTime now = clock.wall_now();
    const auto validated = record::validate(records, rules(zstd_allowed), now, context_->codecs);
    if (!validated.ok()) return rejected(records, validated.error());
    const bool timed = directory_->pace.takes_sample();
    const Instant began = timed ? clock.now() : Instant();
    AppendOutcome outcome = append_validated(*validated, log::AppendOrigin::client, now);
    if (timed)
        directory_->pace.record(time_per_turn(clock.now() - began, records.size(), context_->turn));
    return outcome;
}

AppendOutcome Partition::append_trusted(const Bytes& batch, RequiredAcks acks,
                                        log::AppendOrigin origin) {
    append_waiting();  // A transaction's marker must not overtake its batches.
    AppendOutcome outcome;
    outcome.error = may_append(acks, origin);
    if (outcome.error != ErrorCode::none) return outcome;
    return append_validated(record::trusted(batch), origin, storage_->ports->clock.wall_now());
}

AppendOutcome Partition::refuse(const Bytes& records, ErrorCode error) {
    if (const auto batch = RefusedBatch::of(records, error)) note_refused(*batch);
    return {error};
}

void Partition::note_refused(const RefusedBatch& batch) {
    append_waiting();  // These batches arrived before it.
    refused_.add(batch, log_.get());
}

std::optional<AppendOutcome> Partition::hold_back(const record::ValidatedBatch& batch,
                                                  log::AppendOrigin origin) {
    if (origin == log::AppendOrigin::client) {
        if (const ErrorCode error = refused_.check(batch, *log_); error != ErrorCode::none)
            return AppendOutcome{error, "an earlier batch of this producer is not written yet"};
    }
    if (!has_room_for(batch.bytes)) return conclude(batch, no_room(), {});
    return std::nullopt;
}

AppendOutcome Partition::append_validated(const record::ValidatedBatch& batch,
                                          log::AppendOrigin origin, WallTime now) {
    std::vector<log::WrittenBatches> written;
    if (auto refusal = hold_back(batch, origin)) return std::move(*refusal);
    const auto appended =
        log_->append(batch, leader_->epoch(), now, origin, usable_journal() ? &written : nullptr);
    return conclude(batch, appended, written);
}

void Partition::append_soon(const Bytes& records, RequiredAcks acks, bool zstd_allowed,
                            AppendOutcome* outcome) {
    if (const ErrorCode error = may_append(acks); error != ErrorCode::none) {
        *outcome = refuse(records, error);
        return;
    }
    const WallTime now = storage_->ports->clock.wall_now();
    auto validated = record::validate(records, rules(zstd_allowed), now, context_->codecs);
    if (validated.ok()) {
        add_waiting({std::move(*validated), acks, reign_, outcome});
    } else {
        *outcome = rejected(records, validated.error());
    }
}

void Partition::add_waiting(WaitingBatch waiting) {
    const std::size_t bytes = waiting.batch.bytes.size();
    if (waiting_bytes_ + bytes > context_->turn.bytes()) append_waiting();
    // Later batches and markers are judged by whether the log has an open transaction.
    const record::ValidatedBatch& batch = waiting.batch;
    const bool opens_transaction =
        batch.transactional && !has_open_transaction(batch.producer_id, batch.producer_epoch);
    waiting_bytes_ += bytes;
    waiting_.push_back(std::move(waiting));
    if (opens_transaction) append_waiting();
}

void Partition::append_waiting() {
    if (waiting_.empty()) return;
    const std::size_t bytes = std::exchange(waiting_bytes_, 0);
    const std::vector<WaitingBatch> waiting = std::exchange(waiting_, {});
    const io::Clock& clock = storage_->ports->clock;
    const bool timed = directory_->pace.takes_sample();
    const Instant began = timed ? clock.now() : Instant();
    for (std::span rest(waiting); !rest.empty();) rest = rest.subspan(append_some(rest));
    if (timed) directory_->pace.record(time_per_turn(clock.now() - began, bytes, context_->turn));
}

ErrorCode Partition::may_write(const WaitingBatch& waiting) const {
    if (const ErrorCode error = may_append(waiting.acks); error != ErrorCode::none) return error;
    // What was verified about the batch's transaction held only in that reign.
    return waiting.reign == reign_ ? ErrorCode::none : ErrorCode::not_leader_or_follower;
}

// A batch is refused only when it is the first, so that the later ones are judged after it.
std::size_t Partition::append_some(std::span<const WaitingBatch> waiting) {
    const WaitingBatch& first = waiting.front();
    const ErrorCode error = may_write(first);
    const WallTime now = storage_->ports->clock.wall_now();
    auto refusal = error == ErrorCode::none ? hold_back(first.batch, log::AppendOrigin::client)
                                            : refuse(first.batch.bytes, error);
    if (refusal) {
        *first.outcome = std::move(*refusal);
        return 1;
    }
    std::vector<record::ValidatedBatch> batches;
    batches.reserve(waiting.size());
    batches.push_back(first.batch);
    for (const WaitingBatch& next : waiting.subspan(1)) {
        if (may_write(next) != ErrorCode::none || refused_.concern(next.batch, *log_) ||
            !has_room_for(next.batch.bytes))
            break;
        batches.push_back(next.batch);
    }
    std::vector<log::WrittenBatches> written;
    const auto results = log_->append_together(batches, leader_->epoch(), now,
                                               usable_journal() ? &written : nullptr);
    for (std::size_t i = 0; i < results.size(); ++i) {
        *waiting[i].outcome = conclude(batches[i], results[i], std::exchange(written, {}));
        waiting[i].outcome->shared_its_write = results.size() > 1;
    }
    return results.size();
}

io::Task<AppendOutcome> Partition::append_in_turns(Bytes records, RequiredAcks acks,
                                                   bool zstd_allowed,
                                                   std::function<bool()> allowed) {
    const auto self = shared_from_this();
    AppendOutcome outcome;
    co_await append_soon_in_turns(records, acks, zstd_allowed, allowed, &outcome);
    append_waiting();
    co_return outcome;
}

io::Task<void> Partition::append_soon_in_turns(Bytes records, RequiredAcks acks, bool zstd_allowed,
                                               std::function<bool()> allowed,
                                               AppendOutcome* outcome) {
    const auto self = shared_from_this();
    ErrorCode error = may_append(acks);
    if (error != ErrorCode::none) {
        *outcome = refuse(records, error);
        co_return;
    }
    const record::ValidationRules applied = rules(zstd_allowed);
    const Validated batch = co_await validate_anywhere(context_, records, applied);

    io::Turnstile::Pass pass(&writers_, &storage_->ports->clock);
    co_await pass.admitted();
    error = may_append(acks);
    if (error != ErrorCode::none) {
        *outcome = refuse(records, error);
    } else if (!allowed()) {
        outcome->error = ErrorCode::concurrent_transactions;
    } else if (!batch.ok()) {
        *outcome = rejected(records, batch.error());
    } else if (batch->bytes.size() <= context_->turn.bytes() && !directory_->pace.is_slow()) {
        add_waiting({*batch, acks, reign_, outcome});
    } else {
        append_waiting();
        AppendOutcome appended = co_await append_in_slices(*batch);
        *outcome = std::move(appended);
    }
}

io::Task<AppendOutcome> Partition::append_in_slices(record::ValidatedBatch batch) {
    const io::Clock* clock = &storage_->ports->clock;
    constexpr auto origin = log::AppendOrigin::client;
    if (context_->writes_awaited || is_internal_topic(*topic_name_))
        co_return append_validated(batch, origin, clock->wall_now());

    std::vector<log::WrittenBatches> written;
    const std::optional<AppendOutcome> held = hold_back(batch, origin);
    if (held) co_return *held;
    const auto plan = log_->plan_append(batch, leader_->epoch(), clock->wall_now(), origin);
    if (!plan.ok()) co_return conclude(batch, plan.error(), written);
    const IoStatus status = co_await write_in_turns(&*plan);
    // The metadata waits for the write, so only a failed disk or a kill can have intervened.
    if (!log_) co_return refuse(batch.bytes, unavailable());
    const auto appended =
        log_->complete_append(batch, *plan, status, usable_journal() ? &written : nullptr);
    co_return conclude(batch, appended, written);
}

io::Task<IoStatus> Partition::write_in_turns(const log::PlannedAppend* plan) {
    io::Clock* clock = &storage_->ports->clock;
    const std::size_t turn_bytes = context_->turn.bytes();
    std::size_t slice_bytes = 0;
    IoStatus status;
    std::size_t done = 0;
    Duration taken;
    std::function<void()> write_slice = [&] {
        const Instant began = clock->now();
        status = plan->write(done, slice_bytes);
        taken = clock->now() - began;
    };
    const PartitionContext::OpenWrite open_write(context_);
    for (; done < plan->bytes.size() && status.ok(); done += slice_bytes) {
        // Slices end at round positions, so that the page cache can use large folios.
        slice_bytes = plan->bytes.size() - done;
        if (slice_bytes > turn_bytes)
            slice_bytes = turn_bytes - (plan->position + done) % turn_bytes;
        slice_bytes = std::max(slice_bytes, plan->prefix.size());
        if (directory_->pace.is_slow()) {
            co_await storage_->ports->disk.run(write_slice);
        } else {
            io::Turn turn(*clock);
            if (done > 0) co_await turn;
            write_slice();
        }
        directory_->pace.record(time_per_turn(taken, slice_bytes, context_->turn));
    }
    co_return status;
}

AppendOutcome Partition::rejected(const Bytes& records, const record::RejectedBatch& batch) {
    ++storage_->traffic.batches_rejected;
    AppendOutcome outcome{batch.error.code, batch.error.message, batch.record_errors};
    // As in Kafka, errors of single records come with the log start offset.
    if (!outcome.record_errors.empty()) outcome.log_start_offset = log_->log_start_offset();
    refuse(records, outcome.error);
    return outcome;
}

// Acts on the log's result of an append.
AppendOutcome Partition::conclude(const record::ValidatedBatch& batch,
                                  const Result<log::AppendedBatch>& appended,
                                  const std::vector<log::WrittenBatches>& written) {
    AppendOutcome outcome;
    outcome.reign = reign_;
    if (!appended.ok()) {
        outcome.error = appended.error().code;
        outcome.message = appended.error().message;
        outcome.log_start_offset = log_->log_start_offset();
        // With a full disk, it may not have learnt that a successor has the batches in between.
        if (outcome.error == ErrorCode::out_of_order_sequence_number && withdraws())
            outcome.error = ErrorCode::not_leader_or_follower;
        if (outcome.error == ErrorCode::kafka_storage_error) {
            if (const auto refused = RefusedBatch::of(batch.bytes, outcome.error))
                refused_.add(*refused, log_.get());
            ++storage_->traffic.storage_errors;
            context_->write_failed(*this, IoError{0, outcome.message});
            REACHED("write-is-refused");
            if (SABOTAGED("refused-write-is-acknowledged")) outcome.error = ErrorCode::none;
        }
        return outcome;
    }
    outcome.base_offset = appended->base_offset;
    outcome.end_offset = appended->last_offset + 1;
    outcome.append_time = appended->append_time;
    outcome.log_start_offset = appended->log_start_offset;

    load_bytes_ += batch.bytes.size() + batch_overhead_bytes;
    if (batch.control) markers_.add(batch.producer_id);
    auto& traffic = storage_->traffic;
    if (appended->duplicate) {
        ++traffic.duplicate_batches;
        // Invariant: ended-transaction-has-no-duplicates.
        outcome.needs_confirmation = batch.transactional && !leader_->followers().empty();
    } else {
        ++traffic.batches_in;
        traffic.bytes_in += batch.bytes.size();
        traffic.records_in += static_cast<std::uint64_t>(batch.record_count);
        count_unflushed();
    }
    make_durable(written);
    // A flush that cannot begin, as on a full disk, has already taken its target back.
    // Invariant: acked-never-lost.
    const bool needs_sync = outcome.end_offset <= flush_target_ || syncs_each_record();
    outcome.awaits_flush = needs_sync && outcome.end_offset > durable_end_;
    advance();
    return outcome;
}

}  // namespace pabal::runtime
