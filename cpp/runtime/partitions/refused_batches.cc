#include "runtime/partitions/refused_batches.h"

#include "log/partition_log.h"
#include "record/record_batch.h"
#include "record/validation.h"

namespace pabal::runtime {
namespace {

constexpr std::size_t most_awaited_batches = 10'000;
constexpr int retries_after_refusal = 3;
// All clients simply retry after this error.
constexpr ErrorCode plain_retry = ErrorCode::not_enough_replicas;

// Sequence numbers wrap around.
bool is_later_sequence(std::int32_t sequence, std::int32_t than) {
    const std::int64_t distance = (std::int64_t{sequence} - than) & INT32_MAX;
    return distance > 0 && distance < INT32_MAX / 2;
}

bool is_written_or_fenced(const RefusedBatch& batch, const log::PartitionLog& log) {
    const auto known = log.active_producer(batch.producer);
    if (!known) return false;
    if (known->epoch != batch.epoch) return known->epoch > batch.epoch;
    return !is_later_sequence(batch.sequence, known->last_sequence);
}

}  // namespace

std::optional<RefusedBatch> RefusedBatch::of(ByteView records, ErrorCode error) {
    const auto batch = record::RecordBatchView::parse(records);
    if (!batch.ok() || !batch->has_producer_id() || batch->base_sequence() < 0) return std::nullopt;
    return RefusedBatch{batch->producer_id(), batch->producer_epoch(), batch->base_sequence(),
                        batch->record_count(), error};
}

bool RefusedBatch::comes_again() const {
    return is_retriable(error) || (error == ErrorCode::message_too_large && record_count > 1);
}

bool RefusedBatch::precedes(const RefusedBatch& other) const {
    return epoch == other.epoch && is_later_sequence(other.sequence, sequence);
}

void RefusedBatches::add(RefusedBatch batch, const log::PartitionLog* log) {
    Awaited* earlier = find(batch, log);
    if (earlier != nullptr && earlier->batch.precedes(batch)) {
        if (is_retriable(batch.error)) earlier->extend_to(batch);
        return;
    }
    if (log != nullptr && is_written_or_fenced(batch, *log)) return;
    const RefusedBatch last = earlier != nullptr ? earlier->last : batch;
    if (earlier != nullptr) awaited_.erase(batch.producer);
    if (!batch.comes_again()) return;
    if (batch.error == ErrorCode::message_too_large || batch.error == ErrorCode::corrupt_message) {
        // Some clients give such a batch up, and expect to hear of the gap.
        if (log != nullptr && log->active_producer(batch.producer)) return;
        batch.error = plain_retry;
    }
    await(batch, retries_after_refusal).extend_to(last);
}

bool RefusedBatches::concern(const record::ValidatedBatch& batch,
                             const log::PartitionLog& log) const {
    return awaited_.contains(batch.producer_id) ||
           (batch.base_sequence > 0 && log.log_end_offset() == Offset(0));
}

ErrorCode RefusedBatches::check(const record::ValidatedBatch& batch, const log::PartitionLog& log) {
    if (!concern(batch, log)) return ErrorCode::none;
    const auto arrived = RefusedBatch::of(batch.bytes, ErrorCode::none);
    if (!arrived) return ErrorCode::none;
    // A log that was never written has forgotten no producer. Either the first batch is on its way,
    // or it went to a deleted topic of the same name. The producer's retry tells which.
    if (log.log_end_offset() == Offset(0) && find(*arrived, &log) == nullptr)
        await({.producer = arrived->producer, .epoch = arrived->epoch, .error = plain_retry}, 1);

    Awaited* awaited = find(*arrived, &log);
    if (awaited == nullptr || !awaited->batch.precedes(*arrived)) return ErrorCode::none;
    const bool begins_retry = awaited->last_behind && !awaited->last_behind->precedes(*arrived);
    awaited->last_behind = arrived;
    awaited->extend_to(*arrived);
    if (!begins_retry || --awaited->patience > 0) return awaited->batch.error;
    awaited_.erase(arrived->producer);
    return ErrorCode::none;
}

void RefusedBatches::forget_written(const log::PartitionLog& log) {
    std::erase_if(awaited_,
                  [&](const auto& entry) { return is_written_or_fenced(entry.second.last, log); });
}

RefusedBatches::Awaited& RefusedBatches::await(const RefusedBatch& batch, int patience) {
    // The smallest id is that of the oldest producer.
    if (awaited_.size() == most_awaited_batches) awaited_.erase(awaited_.begin());
    const Awaited awaited{batch, batch, patience, std::nullopt};
    return awaited_.try_emplace(batch.producer, awaited).first->second;
}

RefusedBatches::Awaited* RefusedBatches::find(const RefusedBatch& batch,
                                              const log::PartitionLog* log) {
    const auto found = awaited_.find(batch.producer);
    if (found == awaited_.end()) return nullptr;
    Awaited& awaited = found->second;
    if (awaited.batch.epoch < batch.epoch ||
        (log != nullptr && is_written_or_fenced(awaited.last, *log))) {
        awaited_.erase(found);
        return nullptr;
    }
    if (log != nullptr && is_written_or_fenced(awaited.batch, *log)) {
        // The first batches have arrived, perhaps by replication, but others are still missing.
        const std::int64_t written = log->active_producer(batch.producer)->last_sequence;
        awaited.batch.sequence = static_cast<std::int32_t>((written + 1) & INT32_MAX);
        awaited.last_behind.reset();
        awaited.patience = retries_after_refusal;
    }
    return awaited.batch.epoch == batch.epoch ? &awaited : nullptr;
}

}  // namespace pabal::runtime
