// An entry of the file has a checksum, the sizes of its key and its value, these two, and padding.
#include "streams/evicted_values.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/big_endian.h"
#include "base/crc32c.h"
#include "streams/slot_table.h"

namespace pabal::streams {
namespace {

constexpr std::size_t checksum_bytes = 4;
constexpr std::size_t copy_header_bytes = checksum_bytes + 4;
constexpr std::size_t piece_bytes = 64 << 10;  // Of one write, and at most of one read.
// Reading this much more costs less than a further call.
constexpr std::size_t most_gap_bytes = 1 << 10;
constexpr std::size_t file_bytes_per_index_byte = 64;
constexpr std::size_t least_garbage_bytes = 4 << 10;
constexpr std::size_t hashes_ahead = 16;
// Making this many copies costs about as much as one search in the saved state.
constexpr std::size_t copies_per_search = 32;
constexpr std::size_t least_searches_per_scan = 16;
// Bounds the pause of a scan, and the growth of the index before the next eviction.
constexpr std::size_t most_copies_per_scan = 64 << 10;
constexpr std::size_t scanned_bytes_per_copy = 256;  // A larger value counts as several.

struct EvictedValue {
    std::string_view key;
    std::string_view value;

    std::size_t used_bytes() const { return copy_header_bytes + key.size() + value.size(); }
    std::size_t padded_bytes() const {
        constexpr std::size_t unit = ScratchIndex::unit_bytes;
        return (used_bytes() + unit - 1) / unit * unit;
    }
    std::uint32_t checksum(ByteView entry) const {
        return crc32c(entry.first(used_bytes()).subspan(checksum_bytes));
    }

    void write(MutableByteView entry) const {
        store_big_endian(&entry[checksum_bytes], static_cast<std::uint16_t>(key.size()));
        store_big_endian(&entry[checksum_bytes + 2], static_cast<std::uint16_t>(value.size()));
        std::ranges::copy(as_bytes(key), entry.subspan(copy_header_bytes).begin());
        std::ranges::copy(as_bytes(value), entry.subspan(copy_header_bytes + key.size()).begin());
        store_big_endian(entry.data(), checksum(entry));
    }

    // Returns nothing unless `bytes` begin with a whole and undamaged entry.
    static std::optional<EvictedValue> read(ByteView bytes) {
        if (bytes.size() < copy_header_bytes) return std::nullopt;
        const std::size_t key_bytes = load_big_endian<std::uint16_t>(&bytes[checksum_bytes]);
        const std::size_t value_bytes = load_big_endian<std::uint16_t>(&bytes[checksum_bytes + 2]);
        const std::string_view rest = as_text(bytes.subspan(copy_header_bytes));
        if (key_bytes + value_bytes > rest.size()) return std::nullopt;
        const EvictedValue copy{rest.substr(0, key_bytes), rest.substr(key_bytes, value_bytes)};
        if (copy.checksum(bytes) != load_big_endian<std::uint32_t>(bytes.data()))
            return std::nullopt;
        return copy;
    }
};

struct WantedValue {
    std::uint32_t offset;
    std::uint32_t end;
    std::size_t index;
};

// Returns the first of these entries, and those that are near enough to be read with it.
std::span<const WantedValue> first_neighbours(std::span<const WantedValue> sorted) {
    std::size_t count = 1;
    while (count < sorted.size() &&
           sorted[count].offset <= sorted[count - 1].end + most_gap_bytes &&
           sorted[count].end <= sorted.front().offset + piece_bytes) {
        ++count;
    }
    return sorted.first(count);
}

}  // namespace

void EvictedValues::get(std::span<const std::string_view> keys,
                        std::span<const std::uint64_t> hashes, const SavedState::Found& found) {
    if (!file_) return;
    std::vector<WantedValue> wanted;
    wanted.reserve(keys.size());
    for (std::size_t index = 0; index < keys.size(); ++index) {
        if (index + hashes_ahead < keys.size()) index_.prefetch(hashes[index + hashes_ahead]);
        const Place place = index_.find(hashes[index]);
        if (place.bytes > 0) wanted.push_back({place.offset, place.offset + place.bytes, index});
    }
    std::ranges::sort(wanted, {}, &WantedValue::offset);
    std::vector<std::uint8_t> piece;
    for (std::span<const WantedValue> rest = wanted; !rest.empty();) {
        const std::span<const WantedValue> near = first_neighbours(rest);
        rest = rest.subspan(near.size());
        piece.resize(near.back().end - near.front().offset);
        file_->read(near.front().offset, piece);
        for (const WantedValue& one : near) {
            const auto copy =
                EvictedValue::read(ByteView(piece).subspan(one.offset - near.front().offset));
            if (copy && copy->key == keys[one.index]) found(one.index, copy->value);
        }
    }
}

void EvictedValues::searched(std::size_t count, const IsEvicted& is_evicted) {
    if (count == 0 || skipped_count_ == 0) return;
    searched_count_ += count;
    if (searched_count_ * copies_per_search >= skipped_count_) start_copying();
    if (!is_copying_ || searched_count_ < least_searches_per_scan) return;
    const std::size_t copy_count = std::exchange(searched_count_, 0) * copies_per_search;
    copy_saved(std::min(copy_count, most_copies_per_scan), is_evicted);
}

// Reads up to `count` more saved keys. It ends for good before their copies would displace others.
void EvictedValues::copy_saved(std::size_t count, const IsEvicted& is_evicted) {
    const std::string from = std::exchange(next_saved_key_, {});
    saved_.scan("", from, [&](std::string_view key, std::string_view value) {
        if (index_.is_full() || 2 * file_bytes_ > most_file_bytes_) return false;
        if (count == 0) {
            next_saved_key_ = key;
            return false;
        }
        count -= std::min(count, 1 + value.size() / scanned_bytes_per_copy);
        const std::uint64_t hashed = SlotTable::hash(key);
        index_.prefetch(hashed);
        if (is_evicted(key, hashed) && index_.find(hashed).bytes == 0) put(key, hashed, value);
        return true;
    });
    if (next_saved_key_.empty()) skipped_count_ = 0;
    flush();
}

void EvictedValues::put(std::string_view key, std::uint64_t hashed, std::string_view value) {
    const EvictedValue copy{key, value};
    const std::size_t bytes = copy.padded_bytes();
    if (bytes > ScratchIndex::most_entry_bytes) return erase(hashed);
    if (!is_copying_) {
        // Evictions that an index would have forgotten by now must not delay the start.
        const std::size_t most_index_bytes = most_file_bytes_ / file_bytes_per_index_byte;
        if (++skipped_count_ > most_index_bytes / sizeof(std::uint64_t)) {
            skipped_count_ /= 2;
            searched_count_ /= 2;
        }
        return;
    }
    if (unwritten_.size() + bytes > piece_bytes) write();
    if (file_bytes_ + unwritten_.size() + bytes > most_file_bytes_) {
        write();
        index_.forget_below(file_bytes_ - std::min(file_bytes_, most_file_bytes_) / 2);
        compact();
    }
    const std::size_t at = unwritten_.size();
    unwritten_.resize(at + bytes);
    copy.write(MutableByteView(unwritten_).subspan(at));
    unindexed_.emplace_back(hashed, Place{static_cast<std::uint32_t>(file_bytes_ + at),
                                          static_cast<std::uint32_t>(bytes)});
}

void EvictedValues::erase(std::uint64_t hashed) {
    if (!file_ && unindexed_.empty()) return;
    unindexed_.emplace_back(hashed, Place());
    if (unindexed_.size() * sizeof(unindexed_[0]) >= piece_bytes) write();
}

void EvictedValues::flush() {
    write();
    if (file_bytes_ > 2 * index_.entry_bytes() + least_garbage_bytes) compact();
    unwritten_.shrink_to_fit();
    unindexed_.shrink_to_fit();
}

void EvictedValues::limit(std::size_t most_bytes) {
    constexpr std::size_t most = ScratchIndex::most_file_bytes / file_bytes_per_index_byte;
    constexpr std::size_t least =
        2 * ScratchIndex::most_entry_bytes / file_bytes_per_index_byte + 1;
    most_file_bytes_ = std::clamp(most_bytes, least, most) * file_bytes_per_index_byte;
    index_.limit(most_bytes);
}

void EvictedValues::write() {
    if (!unwritten_.empty()) {
        if (!file_) file_ = saved_.new_scratch_file();
        file_->write(file_bytes_, unwritten_);
        file_bytes_ += unwritten_.size();
        unwritten_.clear();
    }
    for (std::size_t index = 0; index < unindexed_.size(); ++index) {
        if (index + hashes_ahead < unindexed_.size())
            index_.prefetch(unindexed_[index + hashes_ahead].first);
        index_.set(unindexed_[index].first, unindexed_[index].second);
    }
    unindexed_.clear();
}

// Moves the entries that the index still knows to the start of the file, and cuts off the rest.
void EvictedValues::compact() {
    const std::size_t end = std::exchange(file_bytes_, 0);
    std::vector<std::uint8_t> piece;
    std::vector<std::pair<std::uint64_t, Place>> entries;
    for (std::size_t offset = 0; offset < end && !index_.empty();) {
        const std::size_t start = offset;
        piece.resize(std::min(piece_bytes, end - start));
        file_->read(start, piece);
        entries.clear();
        while (const auto copy = EvictedValue::read(ByteView(piece).subspan(offset - start))) {
            const Place place{static_cast<std::uint32_t>(offset),
                              static_cast<std::uint32_t>(copy->padded_bytes())};
            index_.prefetch(entries.emplace_back(SlotTable::hash(copy->key), place).first);
            offset += place.bytes;
        }
        if (entries.empty()) index_.clear();  // The file is damaged.
        for (const auto& [hashed, place] : entries) {
            if (index_.find(hashed) != place) continue;
            const ByteView entry = ByteView(piece).subspan(place.offset - start, place.bytes);
            const auto moved_to = static_cast<std::uint32_t>(file_bytes_ + unwritten_.size());
            index_.move(hashed, {moved_to, place.bytes});
            unwritten_.insert(unwritten_.end(), entry.begin(), entry.end());
        }
        write();
    }
    if (!index_.empty()) return file_->truncate(file_bytes_);
    index_.clear();
    file_.reset();
    file_bytes_ = 0;
}

}  // namespace pabal::streams
