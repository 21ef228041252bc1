#include "runtime/shares/batch_slicer.h"

#include <algorithm>
#include <utility>

#include "base/big_endian.h"
#include "base/rope.h"
#include "record/record_batch.h"
#include "record/record_parse.h"

namespace pabal::runtime {
namespace {

constexpr std::size_t largest_sliced_bytes = 16 << 20;
constexpr std::size_t slicer_cache_bytes = 32 << 20;
constexpr std::size_t slicer_cache_count = 256;

// Returns an uncompressed batch of `size` bytes with this header and these records.
Bytes assemble_batch(ByteView header, std::span<const ByteView> pieces, std::int32_t record_count,
                     std::size_t size) {
    Buffer batch(size);
    std::uint8_t* const at = batch.data();
    std::uint8_t* end = std::ranges::copy(header, at).out;
    for (const ByteView piece : pieces) end = std::ranges::copy(piece, end).out;
    const auto attributes = load_big_endian<std::int16_t>(at + record::attributes_position);
    store_big_endian(at + record::attributes_position,
                     static_cast<std::int16_t>(attributes & ~record::compression_mask));
    store_big_endian(at + record::batch_length_position,
                     static_cast<std::int32_t>(size - record::log_overhead));
    store_big_endian(at + record::record_count_position, record_count);
    record::BatchChecksum checksum(false);
    checksum.add(batch.view().subspan(checksum.start()));
    store_big_endian(at + record::crc_position, checksum.value());
    return Bytes(std::move(batch));
}

}  // namespace

std::optional<Bytes> BatchSlicer::slice(const TopicPartition& partition, LeaderEpoch epoch,
                                        const log::ListedBatch& batch,
                                        std::span<const share::Acquired> acquired) {
    std::vector<share::Span> wanted;
    std::int64_t wanted_count = 0;
    const auto is_before = [&](const auto& each) { return each.offsets.last < batch.first; };
    for (auto at = std::ranges::partition_point(acquired, is_before);
         at != acquired.end() && at->offsets.first <= batch.last; ++at) {
        wanted.push_back(
            {std::max(at->offsets.first, batch.first), std::min(at->offsets.last, batch.last)});
        wanted_count += wanted.back().size();
    }
    if (wanted.empty()) return Bytes();
    if (4 * wanted_count > 3 * (batch.last - batch.first + 1)) return std::nullopt;

    const Indexed& indexed = find({partition, epoch, batch.first, batch.bytes.length}, batch.bytes);
    if (indexed.header.empty()) return std::nullopt;
    std::vector<ByteView> pieces;
    std::int32_t record_count = 0;
    std::size_t size = record::header_size;
    for (const share::Span offsets : wanted) {
        pieces.push_back(indexed.records_in(offsets, &record_count));
        size += pieces.back().size();
    }
    if (size >= batch.bytes.length) return std::nullopt;
    return assemble_batch(indexed.header, pieces, record_count, size);
}

void BatchSlicer::clear() {
    cached_.clear();
    cached_bytes_ = 0;
}

ByteView BatchSlicer::Indexed::records_in(share::Span offsets, std::int32_t* count) const {
    const auto place_of = [this](Offset offset) {
        return std::ranges::lower_bound(places, offset - origin.first, {}, &Place::offset_delta);
    };
    const auto position_of = [this](auto place) -> std::size_t {
        return place == places.end() ? records.size() : place->position;
    };
    const auto first = place_of(offsets.first);
    const auto beyond = place_of(offsets.last + 1);
    *count += static_cast<std::int32_t>(beyond - first);
    return records.view().first(position_of(beyond)).subspan(position_of(first));
}

const BatchSlicer::Indexed& BatchSlicer::find(const Origin& origin, const FileRange& stored) {
    if (const auto found = std::ranges::find(cached_, origin, &Indexed::origin);
        found != cached_.end()) {
        cached_.splice(cached_.begin(), cached_, found);
        return *found;
    }
    cached_bytes_ += cached_.emplace_front(read(origin, stored)).size();
    while (cached_.size() > slicer_cache_count ||
           (cached_.size() > 1 && cached_bytes_ > slicer_cache_bytes)) {
        cached_bytes_ -= cached_.back().size();
        cached_.pop_back();
    }
    return cached_.front();
}

BatchSlicer::Indexed BatchSlicer::read(const Origin& origin, const FileRange& stored) {
    if (stored.length > largest_sliced_bytes) return {origin};
    Rope rope;
    rope.append(stored);
    const Bytes bytes = rope.flatten().value_or(Bytes());
    const auto batch = record::RecordBatchView::parse(bytes);
    // A slice gets a new checksum, which must not hide damage from the member.
    if (!batch.ok() || !batch->is_whole() || !batch->crc_is_right()) return {origin};
    const auto records = record::inflate_records(bytes, *batch, codecs_, largest_sliced_bytes);
    if (!records.ok()) return {origin};

    std::vector<Place> places;
    record::SpanCursor cursor(records->begin(), records->end());
    while (cursor.remaining() > 0) {
        const auto position = static_cast<std::uint32_t>(cursor.at() - records->begin());
        std::int32_t size = 0;
        if (!cursor.varint(size) || size < 0 || std::cmp_greater(size, cursor.remaining()))
            return {origin};
        record::SpanCursor body(cursor.at(), cursor.at() + size);
        record::RecordShape shape;
        record::NoParts parts;
        if (parse_record_body(body, shape, parts) != nullptr) return {origin};
        places.push_back({shape.offset_delta, position});
        cursor.skip(size);
    }
    if (!std::ranges::is_sorted(places, {}, &Place::offset_delta)) return {origin};
    return {origin, Bytes::copy_of(bytes.view().first(record::header_size)), *records,
            std::move(places)};
}

}  // namespace pabal::runtime
