#include "record/record_batch.h"

#include <fmt/format.h>
#include <zlib.h>

#include "base/crc32c.h"

namespace pabal::record {

void BatchChecksum::add(ByteView piece) {
    value_ = legacy_ ? static_cast<std::uint32_t>(crc32_z(value_, piece.data(), piece.size()))
                     : crc32c(value_, piece);
}

Result<RecordBatchView> RecordBatchView::parse(ByteView bytes, Formats formats) {
    const std::size_t header_bytes = header_size_of(bytes, formats);
    if (bytes.size() < header_bytes) {
        return Error{ErrorCode::corrupt_message,
                     fmt::format("record batch is truncated: its header needs {} bytes, got {}",
                                 header_bytes, bytes.size())};
    }
    const RecordBatchView batch(bytes);
    if (batch.magic() != magic_v2 && header_bytes != legacy_header_size) {
        return Error{ErrorCode::corrupt_message,
                     fmt::format("record batch has magic {}, expected {}", batch.magic(),
                                 formats == Formats::all ? "0, 1 or 2" : "2")};
    }
    const auto least_length = static_cast<std::int32_t>(header_bytes - log_overhead);
    if (batch.batch_length() < least_length) {
        return Error{ErrorCode::corrupt_message,
                     fmt::format("record batch has length {}, but its header alone takes {}",
                                 batch.batch_length(), least_length)};
    }
    // The batch's last offset must not overflow.
    constexpr std::int64_t greatest_base_offset = INT64_MAX - INT32_MAX - 1;
    if (batch.base_offset() < Offset(0) || batch.base_offset() > Offset(greatest_base_offset)) {
        return Error{ErrorCode::corrupt_message,
                     fmt::format("record batch has the invalid base offset {}",
                                 batch.base_offset().value())};
    }
    return batch;
}

ByteView RecordBatchView::bytes() const {
    ASSERT(is_whole(), "a batch is used only when all its bytes are there");
    return available_.first(size());
}

ByteView RecordBatchView::records() const {
    ASSERT(!is_legacy(), "a legacy message is converted before its records are read");
    return bytes().subspan(header_size);
}

std::uint32_t RecordBatchView::computed_crc() const {
    BatchChecksum checksum(is_legacy());
    checksum.add(bytes().subspan(checksum.start()));
    return checksum.value();
}

bool RecordBatchView::crc_is_right() const {
    return computed_crc() == crc();
}

BatchPrefix patched_prefix(const RecordBatchView& batch, Offset base_offset,
                           LeaderEpoch leader_epoch) {
    BatchPrefix prefix;
    store_big_endian(prefix.data() + base_offset_position, base_offset.value());
    store_big_endian(prefix.data() + batch_length_position, batch.batch_length());
    store_big_endian(prefix.data() + leader_epoch_position, leader_epoch.value());
    return prefix;
}

Result<std::optional<RecordBatchView>> BatchWalker::next() {
    const ByteView rest = bytes_.subspan(position_);
    if (rest.size() < header_size_of(rest, formats_)) return std::optional<RecordBatchView>();
    auto batch = RecordBatchView::parse(rest, formats_);
    if (!batch.ok()) {
        return Error{batch.error().code,
                     fmt::format("at byte {}: {}", position_, batch.error().message)};
    }
    if (batch->last_offset_delta() < 0) {
        return Error{ErrorCode::corrupt_message,
                     fmt::format("at byte {}: record batch has the invalid last offset delta {}",
                                 position_, batch->last_offset_delta())};
    }
    if (!batch->is_whole()) return std::optional<RecordBatchView>();
    position_ += batch->size();
    return std::optional<RecordBatchView>(*batch);
}

}  // namespace pabal::record
