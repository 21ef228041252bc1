#include "client/batch_decoder.h"

#include <algorithm>
#include <set>
#include <string>

#include "record/control_record.h"
#include "record/legacy_message.h"
#include "record/record.h"
#include "record/record_batch.h"
#include "record/record_parse.h"

namespace pabal::client {
namespace {

// Maximum size of a decompressed batch.
constexpr std::size_t largest_batch_bytes = 512u << 20;

// The aborted transactions that a fetch response lists (KIP-98).
class AbortedTransactions {
public:
    explicit AbortedTransactions(const wire::FetchResponse::PartitionData& data) {
        if (!data.aborted_transactions) return;
        for (const auto& one : *data.aborted_transactions) {
            ahead_.emplace(one.first_offset, one.producer_id);
        }
    }

    // Returns true if the batch belongs to one of them. Called for each batch, in order.
    bool contain(const record::RecordBatchView& batch) {
        while (!ahead_.empty() && ahead_.begin()->first <= batch.last_offset()) {
            open_.insert(ahead_.begin()->second);
            ahead_.erase(ahead_.begin());
        }
        if (batch.is_control() && is_abort_marker(batch)) open_.erase(batch.producer_id());
        return batch.is_transactional() && open_.contains(batch.producer_id());
    }

private:
    static bool is_abort_marker(const record::RecordBatchView& batch) {
        record::RecordReader markers(batch, batch.records());
        const auto marker = markers.next();
        return marker.ok() && *marker && (*marker)->key &&
               record::control_record_type(*(*marker)->key) == record::ControlRecordType::abort;
    }

    std::set<std::pair<Offset, ProducerId>> ahead_;  // By their first offset.
    std::set<ProducerId> open_;
};

// Checks the structure of `count` records, and gives `batch` those from `offset` on.
Status take_records(const Bytes& records, std::int32_t count, std::int64_t offset,
                    FetchedBatch* batch) {
    record::SpanCursor cursor(records.begin(), records.end());
    std::size_t first = 0;
    std::int32_t unwanted = 0;
    for (std::int32_t index = 0; index < count; ++index) {
        std::int32_t size = 0;
        const char* error = nullptr;
        record::RecordShape shape;
        if (!cursor.varint(size) || size < 0 ||
            static_cast<std::size_t>(size) > cursor.remaining()) {
            error = "is truncated";
        } else {
            record::SpanCursor body(cursor.at(), cursor.at() + size);
            record::NoParts parts;
            error = parse_record_body(body, shape, parts);
            cursor.skip(size);
        }
        if (error != nullptr) {
            return Error{ErrorCode::invalid_record,
                         "record " + std::to_string(index) + " of the batch " + error};
        }
        if (batch->base_offset + shape.offset_delta < offset) {
            first = records.size() - cursor.remaining();
            unwanted = index + 1;
        }
    }
    batch->records = records.slice(first, records.size() - cursor.remaining() - first);
    batch->record_count = std::max(count - unwanted, 0);
    return {};
}

}  // namespace

Result<BatchDecoder::Batches> BatchDecoder::decode(const Assigned& partition, std::int64_t offset,
                                                   wire::FetchResponse::PartitionData& data,
                                                   std::size_t most_bytes) {
    Batches batches;
    const Status status = append_batches(partition, offset, data, most_bytes, &batches);
    if (status.ok() || !batches.empty()) return batches;
    const NamedPartition name{*partition.topic, partition.partition};
    return Error{status.error().code, text(name) + " at offset " + std::to_string(offset) + ": " +
                                          status.error().message};
}

Status BatchDecoder::append_batches(const Assigned& partition, std::int64_t offset,
                                    wire::FetchResponse::PartitionData& data,
                                    std::size_t most_bytes, Batches* batches) {
    const std::optional<Bytes> bytes = data.records ? data.records->flatten() : std::nullopt;
    if (!bytes) return {};
    AbortedTransactions aborted(data);
    record::BatchWalker walker(*bytes, record::Formats::all);
    for (std::size_t memory_bytes = 0; memory_bytes < most_bytes;) {
        const std::size_t begin = walker.position();
        PABAL_TRY_ASSIGN(const auto next, walker.next());
        if (!next) return {};
        record::RecordBatchView batch = *next;
        if (batch.next_offset().value() <= offset) {
            // An earlier call has returned it, but it may end an aborted transaction.
            if (options_.read_committed && !batch.is_legacy()) aborted.contain(batch);
            continue;
        }
        if (options_.check_crcs && !batch.crc_is_right()) {
            return Error{ErrorCode::corrupt_message, "the batch checksum is wrong"};
        }
        Bytes whole = bytes->slice(begin, batch.size());
        if (batch.is_legacy()) {
            PABAL_TRY_ASSIGN(whole, record::convert_to_v2(batch, codecs_, largest_batch_bytes));
            PABAL_TRY_ASSIGN(batch, record::RecordBatchView::parse(whole));
        }
        auto fetched = std::make_shared<FetchedBatch>();
        fetched->topic = partition.topic;
        fetched->partition = partition.partition;
        fetched->base_offset = batch.base_offset().value();
        fetched->next_offset = batch.next_offset().value();
        fetched->base_timestamp = batch.base_timestamp().milliseconds;
        fetched->leader_epoch = batch.leader_epoch().value();
        if (batch.timestamp_type() == record::TimestampType::log_append_time) {
            fetched->append_time = batch.max_timestamp().milliseconds;
        }
        // A skipped batch has no records to return, but it moves the position.
        const bool is_aborted = options_.read_committed && aborted.contain(batch);
        if (!is_aborted && !batch.is_control()) {
            PABAL_TRY_ASSIGN(const Bytes records,
                             record::inflate_records(whole, batch, codecs_, largest_batch_bytes));
            PABAL_TRY(take_records(records, batch.record_count(), offset, fetched.get()));
        }
        memory_bytes += fetched->records.size() + fetched_batch_overhead_bytes;
        batches->push_back(std::move(fetched));
    }
    return {};
}

}  // namespace pabal::client
