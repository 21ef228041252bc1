#include "log/segment_list.h"

#include "base/crc32c.h"
#include "log/big_endian.h"

namespace pabal::log {
namespace {

constexpr std::uint8_t list_version = 0;
constexpr std::size_t list_checksum_bytes = 4;  // The checksum of the rest comes first.
constexpr std::size_t list_header_bytes = list_checksum_bytes + 14;
constexpr std::size_t list_entry_bytes = 22;
constexpr unsigned has_snapshot_flag = 1;
constexpr unsigned awaits_flush_flag = 2;

template <class Integer>
void put_next(std::uint8_t*& at, Integer value) {
    put_big_endian(at, value);
    at += sizeof(Integer);
}

template <class Integer>
Integer get_next(const std::uint8_t*& at) {
    const auto value = get_big_endian<Integer>(at);
    at += sizeof(Integer);
    return value;
}

}  // namespace

std::string SegmentList::encode() const {
    std::string content(list_header_bytes + (segments.size() * list_entry_bytes), '\0');
    auto* const begin = reinterpret_cast<std::uint8_t*>(content.data());
    std::uint8_t* at = begin + list_checksum_bytes;
    put_next(at, list_version);
    put_next(at, epochs_checksum);
    put_next(at, static_cast<std::uint8_t>((has_snapshot ? has_snapshot_flag : 0) |
                                           (awaits_flush ? awaits_flush_flag : 0)));
    put_next(at, stale_from.value_or(Offset(-1)).value());
    for (const ListedSegment& segment : segments) {
        put_next(at, segment.base.value());
        put_next(at, static_cast<std::int32_t>(segment.size));
        put_next(at, segment.transactions.bytes);
        put_next(at, segment.transactions.checksum);
        put_next(at, segment.is_damaged);
        put_next(at, segment.is_cut);
    }
    put_big_endian(begin, crc32c(as_bytes(content).subspan(list_checksum_bytes)));
    return content;
}

std::optional<SegmentList> SegmentList::decode(std::string_view content) {
    const ByteView bytes = as_bytes(content);
    const std::uint8_t* at = bytes.data();
    if (bytes.size() < list_header_bytes + list_entry_bytes ||
        get_next<std::uint32_t>(at) != crc32c(bytes.subspan(list_checksum_bytes)) ||
        get_next<std::uint8_t>(at) != list_version)
        return std::nullopt;
    SegmentList list;
    list.epochs_checksum = get_next<std::uint32_t>(at);
    const auto flags = get_next<std::uint8_t>(at);
    list.has_snapshot = (flags & has_snapshot_flag) != 0;
    list.awaits_flush = (flags & awaits_flush_flag) != 0;
    if (const Offset stale(get_next<std::int64_t>(at)); stale >= Offset(0)) list.stale_from = stale;
    list.segments.resize((bytes.size() - list_header_bytes) / list_entry_bytes);
    for (ListedSegment& segment : list.segments) {
        segment.base = Offset(get_next<std::int64_t>(at));
        segment.size = get_next<std::int32_t>(at);
        segment.transactions.bytes = get_next<std::uint32_t>(at);
        segment.transactions.checksum = get_next<std::uint32_t>(at);
        segment.is_damaged = get_next<bool>(at);
        segment.is_cut = get_next<bool>(at);
    }
    return list;
}

}  // namespace pabal::log
