#include "streams/evicted_keys.h"

#include <utility>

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

void EvictedKeys::add(std::string_view key, std::size_t expected) {
    spaces_.set(static_cast<unsigned char>(key.front()));
    filter_.add(SlotTable::hash(key), expected, most_bytes_);
}

void EvictedKeys::missed(std::size_t count) {
    if (!unread_ || (missed_count_ += count) < misses_per_reading) return;
    std::size_t left = std::exchange(missed_count_, 0) * keys_per_miss;
    const std::string from = *std::exchange(unread_, std::nullopt);
    saved_.scan("", from, [&](std::string_view key, std::string_view) {
        if (left == 0) {
            unread_ = key;
            return false;
        }
        add(key, left--);
        return true;
    });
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
