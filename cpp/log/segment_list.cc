#include "log/segment_list.h"

#include "base/big_endian.h"
#include "base/crc32c.h"

namespace pabal::log {
namespace {

// Each entry is followed by its runs. Without any, version 0 is written, which is smaller.
constexpr std::uint8_t version_with_runs = 1;
constexpr std::size_t list_checksum_bytes = 4;  // The checksum of the rest comes first.
constexpr std::size_t list_header_bytes = list_checksum_bytes + 14;
constexpr std::size_t list_entry_bytes = 22;
constexpr std::size_t run_count_bytes = 4;
constexpr std::size_t listed_run_bytes = 12;
constexpr unsigned has_snapshot_flag = 1;
constexpr unsigned awaits_flush_flag = 2;

template <class Integer>
void put_next(std::uint8_t*& at, Integer value) {
    store_big_endian(at, value);
    at += sizeof(Integer);
}

template <class Integer>
Integer get_next(const std::uint8_t*& at) {
    const auto value = load_big_endian<Integer>(at);
    at += sizeof(Integer);
    return value;
}

std::size_t entry_bytes_of(std::uint8_t version) {
    return list_entry_bytes + (version == version_with_runs ? run_count_bytes : 0);
}

}  // namespace

std::string SegmentList::encode() const {
    std::size_t run_count = 0;
    for (const ListedSegment& segment : segments) run_count += segment.runs.size();
    const std::uint8_t version = run_count > 0 ? version_with_runs : 0;
    std::string content(list_header_bytes + (segments.size() * entry_bytes_of(version)) +
                            (run_count * listed_run_bytes),
                        '\0');
    auto* const begin = reinterpret_cast<std::uint8_t*>(content.data());
    std::uint8_t* at = begin + list_checksum_bytes;
    put_next(at, version);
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
        if (version == version_with_runs)
            put_next(at, static_cast<std::uint32_t>(segment.runs.size()));
        for (const BatchRun& run : segment.runs) {
            put_next(at, static_cast<std::int32_t>(run.position));
            put_next(at, static_cast<std::int32_t>(run.end_position));
            put_next(at, run.checksum);
        }
    }
    store_big_endian(begin, crc32c(as_bytes(content).subspan(list_checksum_bytes)));
    return content;
}

std::optional<SegmentList> SegmentList::decode(std::string_view content) {
    const ByteView bytes = as_bytes(content);
    const std::uint8_t* at = bytes.data();
    if (bytes.size() < list_header_bytes + list_entry_bytes ||
        get_next<std::uint32_t>(at) != crc32c(bytes.subspan(list_checksum_bytes)))
        return std::nullopt;
    const auto version = get_next<std::uint8_t>(at);
    if (version > version_with_runs) return std::nullopt;
    SegmentList list;
    list.epochs_checksum = get_next<std::uint32_t>(at);
    const auto flags = get_next<std::uint8_t>(at);
    list.has_snapshot = (flags & has_snapshot_flag) != 0;
    list.awaits_flush = (flags & awaits_flush_flag) != 0;
    if (const Offset stale(get_next<std::int64_t>(at)); stale >= Offset(0)) list.stale_from = stale;
    const auto left_bytes = [&] {
        return bytes.size() - static_cast<std::size_t>(at - bytes.data());
    };
    while (left_bytes() > 0) {
        if (left_bytes() < entry_bytes_of(version)) return std::nullopt;
        ListedSegment& segment = list.segments.emplace_back();
        segment.base = Offset(get_next<std::int64_t>(at));
        segment.size = get_next<std::int32_t>(at);
        segment.transactions.bytes = get_next<std::uint32_t>(at);
        segment.transactions.checksum = get_next<std::uint32_t>(at);
        segment.is_damaged = get_next<std::uint8_t>(at) != 0;
        segment.is_cut = get_next<std::uint8_t>(at) != 0;
        const std::size_t run_count =
            version == version_with_runs ? get_next<std::uint32_t>(at) : 0;
        if (left_bytes() < run_count * listed_run_bytes) return std::nullopt;
        segment.runs.resize(run_count);
        for (BatchRun& run : segment.runs)
            run = {get_next<std::int32_t>(at), get_next<std::int32_t>(at),
                   get_next<std::uint32_t>(at)};
    }
    return list;
}

}  // namespace pabal::log
