#include "streams/evicted_keys.h"

#include <utility>
#include <vector>

#include "streams/slot_table.h"

namespace pabal::streams {
namespace {

// Reading this many keys in order costs about as much as one search.
constexpr std::size_t keys_per_miss = 16;
constexpr std::size_t misses_per_reading = 16;

}  // namespace

EvictedKeys::EvictedKeys(SavedState* saved) : saved_(*saved) {
    for (std::size_t space = 0; space < spaces_.size(); ++space) {
        const std::string from(1, static_cast<char>(std::exchange(space, spaces_.size())));
        saved_.scan("", from, [&](std::string_view key, std::string_view) {
            space = static_cast<unsigned char>(key.front());
            spaces_.set(space);
            return false;
        });
    }
    if (spaces_.any()) forget();
}

void EvictedKeys::missed(std::size_t count) {
    if (!unread_ || (missed_count_ += count) < misses_per_reading) return;
    const std::size_t count_to_read = std::exchange(missed_count_, 0) * keys_per_miss;
    std::vector<std::uint64_t> hashes;
    const std::string from = *std::exchange(unread_, std::nullopt);
    saved_.scan("", from, [&](std::string_view key, std::string_view) {
        if (hashes.size() == count_to_read) {
            unread_ = key;
            return false;
        }
        hashes.push_back(SlotTable::hash(key));
        return true;
    });
    add(hashes, count_to_read);
}

void EvictedKeys::removed(std::size_t count) {
    removed_count_ += count;
    if (!unread_ && filter_.size() > 0 && 2 * removed_count_ > filter_.size()) forget();
}

void EvictedKeys::limit(std::size_t most_bytes) {
    most_bytes_ = most_bytes;
    if (filter_.memory_bytes() / 2 > most_bytes) forget();
}

void EvictedKeys::forget() {
    filter_ = {};
    unread_ = "";
    removed_count_ = 0;
}

}  // namespace pabal::streams
