#include "broker/faults/refused_batches.h"

#include "record/record_batch.h"

namespace pabal::broker {

void RefusedBatches::add(std::string_view topic, std::int32_t partition, const Rope& records,
                         ErrorCode error) {
    const Bytes bytes = records.flatten().value_or(Bytes());
    const auto batch = record::RecordBatchView::parse(bytes.view());
    // After any other error, the producer gives the batch up.
    if (!batch.ok() || batch->producer_id() == no_producer_id || !is_retriable(error)) return;
    first_.try_emplace({std::string(topic), partition, batch->producer_id()},
                       Refused{batch->producer_epoch(), batch->base_sequence(), error});
}

ErrorCode RefusedBatches::check(std::string_view topic, std::int32_t partition,
                                const Rope& records) {
    const Bytes bytes = records.flatten().value_or(Bytes());
    const auto batch = record::RecordBatchView::parse(bytes.view());
    if (!batch.ok()) return ErrorCode::none;
    const auto found = first_.find({std::string(topic), partition, batch->producer_id()});
    if (found == first_.end()) return ErrorCode::none;
    Refused& refused = found->second;
    const bool is_behind =
        batch->producer_epoch() == refused.epoch && batch->base_sequence() > refused.sequence;
    // No client has more in flight, so this producer has given the first batch up.
    if (is_behind && ++refused.followers < most_in_flight) return refused.error;
    first_.erase(found);
    return ErrorCode::none;
}

}  // namespace pabal::broker
