// What a `State` knows about the keys that are only on its disk, so that it rarely looks there for
// a new key. After a start it knows nothing. It then learns the keys by reading them in order, a
// few for each search that was in vain.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "streams/key_filter.h"
#include "streams/saved_state.h"

namespace pabal::streams {

class EvictedKeys {
public:
    explicit EvictedKeys(SavedState* saved);

    bool has_space(char space) const { return spaces_[static_cast<unsigned char>(space)]; }
    bool may_have(std::string_view key, std::uint64_t hashed) const {
        if (!has_space(key.front())) return false;
        return (unread_ && key >= *unread_) || filter_.may_contain(hashed);
    }
    void prefetch(std::uint64_t hashed) const { filter_.prefetch(hashed); }
    std::size_t memory_bytes() const { return filter_.memory_bytes(); }

    // Keys are added in two steps. `expected` is the number of those that may follow.
    void add_space(char space) { spaces_.set(static_cast<unsigned char>(space)); }
    void add(std::span<const std::uint64_t> hashes, std::size_t expected) {
        filter_.add(hashes, expected, most_bytes_);
    }
    // Reports keys that `may_have` admitted, but the disk lacked.
    void missed(std::size_t count);
    // Reports keys that were removed from the disk. The filter cannot forget them, so it is built
    // anew when they are too many.
    void removed(std::size_t count);
    void limit(std::size_t most_bytes);

private:
    void forget();

    SavedState& saved_;
    std::bitset<256> spaces_;
    KeyFilter filter_;
    std::optional<std::string> unread_;  // The filter may lack the keys from this one on.
    std::size_t most_bytes_ = SIZE_MAX;
    std::size_t missed_count_ = 0;  // Since the last reading.
    std::size_t removed_count_ = 0;
};

}  // namespace pabal::streams
