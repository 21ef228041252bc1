#include "runtime/coordinators/log_changes.h"

#include "base/big_endian.h"
#include "record/compression.h"
#include "record/control_record.h"
#include "record/legacy_message.h"
#include "record/record.h"
#include "record/record_batch.h"

namespace pabal::runtime {
namespace {

constexpr std::size_t inflated_limit_bytes = 256u << 20;

Bytes slice(const Bytes& whole, ByteView part) {
    if (part.empty()) return Bytes();
    return whole.slice(static_cast<std::size_t>(part.data() - whole.data()), part.size());
}

// Appends the changes of one batch from `from` on. Returns the number of its records from there.
Result<std::int64_t> add_changes(const Bytes& bytes, const record::RecordBatchView& batch,
                                 Offset from, record::Codecs& codecs,
                                 std::vector<LogChange>* changes) {
    if (batch.is_legacy()) {
        PABAL_TRY_ASSIGN(const Bytes converted,
                         record::convert_to_v2(batch, codecs, inflated_limit_bytes));
        PABAL_TRY_ASSIGN(const auto view, record::RecordBatchView::parse(converted));
        return add_changes(converted, view, from, codecs, changes);
    }
    PABAL_TRY_ASSIGN(Bytes records,
                     record::inflate_records(bytes, batch, codecs, inflated_limit_bytes));
    record::RecordReader reader(batch, records.view());
    std::int64_t count = 0;
    while (true) {
        PABAL_TRY_ASSIGN(auto record, reader.next());
        if (!record) return count;
        if (record->offset < from) continue;
        ++count;
        if (!record->key) continue;
        LogChange change;
        change.offset = record->offset;
        if (batch.is_transactional()) change.producer = batch.producer_id();
        if (batch.is_control()) {
            const auto type = record::control_record_type(*record->key);
            const bool commit = type == record::ControlRecordType::commit;
            if (!commit && type != record::ControlRecordType::abort) continue;
            change.kind = commit ? LogChange::Kind::commit : LogChange::Kind::abort;
        } else {
            change.record.key = slice(records, *record->key);
            if (record->value) change.record.value = slice(records, *record->value);
        }
        changes->push_back(std::move(change));
    }
}

}  // namespace

Result<LogChanges> read_changes(const Rope& batches, Offset from) {
    const Bytes bytes = batches.flatten().value_or(Bytes());
    LogChanges read;
    read.end.offset = from;
    record::Codecs codecs;
    record::BatchWalker walker(bytes.view(), record::Formats::all);
    while (true) {
        PABAL_TRY_ASSIGN(const auto batch, walker.next());
        if (!batch) break;
        const auto count = add_changes(bytes, *batch, read.end.offset, codecs, &read.changes);
        if (!count.ok()) {
            return Error{count.error().code, "the batch at offset " +
                                                 std::to_string(batch->base_offset().value()) +
                                                 " " + count.error().message};
        }
        if (read.end.offset + *count != batch->next_offset()) read.has_gaps = true;
        read.end = {batch->next_offset(), batch->leader_epoch(), batch->crc()};
    }
    if (read.end.offset > from) return read;
    return Error{ErrorCode::kafka_storage_error,
                 "nothing can be read at offset " + std::to_string(from.value())};
}

std::optional<std::string_view> coordinated_id(const record::KeyValue& record) {
    constexpr std::size_t length_position = 2;
    constexpr std::size_t id_position = 4;
    if (record.key.size() < id_position) return std::nullopt;
    const std::size_t length = load_big_endian<std::uint16_t>(record.key.data() + length_position);
    if (record.key.size() < id_position + length) return std::nullopt;
    return record.key.text().substr(id_position, length);
}

}  // namespace pabal::runtime
