#include "embedded/batch_runs.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/big_endian.h"
#include "base/crc32c.h"
#include "log/batch_scanner.h"
#include "record/legacy_message.h"
#include "record/record_batch.h"

namespace pabal::embedded {
namespace {

constexpr std::int64_t disowned_producer_bit = std::int64_t{1} << 62;

Error corrupt_batch(const record::RecordBatchView& batch, const char* fault) {
    return {ErrorCode::corrupt_message,
            "the batch at offset " + std::to_string(batch.base_offset().value()) + " " + fault};
}

std::uint32_t crc_of_header(const std::uint8_t* header) {
    return crc32c(ByteView(header, record::header_size).subspan(record::attributes_position));
}

// Returns the bits in which two checksums differ after the same further bytes. A CRC is linear, so
// zeros can stand in for those bytes, which saves reading them from memory.
std::uint32_t difference_after(std::uint32_t difference, std::size_t size_bytes) {
    static constexpr std::array<std::uint8_t, 4096> zeros{};
    std::uint32_t crc = ~difference;
    for (std::size_t done = 0; done < size_bytes; done += zeros.size())
        crc = crc32c(crc, ByteView(zeros).first(std::min(zeros.size(), size_bytes - done)));
    return ~crc;
}

}  // namespace

Result<BatchRun> scan_batches(ByteView bytes, std::int64_t from, std::int64_t bound) {
    BatchRun run;
    run.end_offset = from;
    record::BatchWalker walker(bytes, record::Formats::all);
    while (true) {
        PABAL_TRY_ASSIGN(const auto batch, walker.next());
        if (!batch) return run;
        if (!batch->crc_is_right()) return corrupt_batch(*batch, "has a wrong checksum");
        const std::int64_t first = record::first_offset_of(*batch, log::max_inflated_bytes).value();
        const std::int64_t end = batch->next_offset().value();
        // A fetch may begin within its first batch.
        if (end <= run.end_offset || (first < run.end_offset && run.size_bytes > 0))
            return corrupt_batch(*batch, "is out of order");
        run.has_gaps |= std::min(first, bound) > run.end_offset;
        if (end > bound) return run;
        run.has_gaps |= batch->record_count() <= batch->last_offset_delta();
        run.last_position = run.size_bytes;
        run.size_bytes = walker.position();
        run.end_offset = end;
        run.last_epoch = batch->leader_epoch().value();
        run.record_count += batch->record_count();
        run.max_timestamp = std::max(run.max_timestamp, batch->max_timestamp().milliseconds);
        // A marker that compaction has emptied ends no transaction.
        if (!batch->is_transactional() || (batch->is_control() && batch->record_count() == 0))
            continue;
        run.transactions[batch->producer_id().value()] =
            (batch->is_control() ? no_producer_epoch : batch->producer_epoch()).value();
    }
}

void disown_batches(std::span<std::uint8_t> bytes) {
    record::BatchWalker walker(ByteView(bytes.data(), bytes.size()), record::Formats::all);
    for (auto next = walker.next(); next.ok() && *next; next = walker.next()) {
        const record::RecordBatchView& batch = **next;
        if (!batch.has_producer_id() && !batch.delete_horizon()) continue;
        std::uint8_t* header = bytes.data() + walker.position() - batch.size();
        const std::uint32_t before = crc_of_header(header);
        // The horizon stays the base of the records' timestamps.
        const int attributes = batch.attributes() & ~record::delete_horizon_bit;
        store_big_endian(header + record::attributes_position,
                         static_cast<std::int16_t>(attributes));
        if (batch.is_transactional()) {
            store_big_endian(header + record::producer_id_position,
                             batch.producer_id().value() | disowned_producer_bit);
        } else {
            store_big_endian(header + record::producer_id_position, no_producer_id.value());
            store_big_endian(header + record::producer_epoch_position, no_producer_epoch.value());
            store_big_endian(header + record::base_sequence_position, record::no_sequence);
        }
        const std::uint32_t difference =
            difference_after(before ^ crc_of_header(header), batch.size() - record::header_size);
        store_big_endian(header + record::crc_position, batch.crc() ^ difference);
    }
}

}  // namespace pabal::embedded
