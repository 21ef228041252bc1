// Copies of the small values that a `State` has evicted, each of which takes one read to get back.
// They are appended to a scratch file, and found through an index in memory. This is only a cache:
// the saved state has all these values, and answers for those that are missing here. Many steps
// never read an evicted key, so copying starts only when enough of them have been searched there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "streams/saved_state.h"
#include "streams/scratch_index.h"

namespace pabal::streams {

class EvictedValues {
public:
    explicit EvictedValues(SavedState* saved) : saved_(*saved) {}

    // Calls `found` for each key that has a copy, in any order. A key may be given more than once.
    void get(std::span<const std::string_view> keys, std::span<const std::uint64_t> hashes,
             const SavedState::Found& found);

    void start_copying() { is_copying_ = true; }
    // Reports keys that had no copy, and were found in the saved state. Once copying has started,
    // these calls gradually make up for skipped copies, with saved keys that `is_evicted` accepts.
    using IsEvicted = std::function<bool(std::string_view key, std::uint64_t hashed)>;
    void searched(std::size_t count, const IsEvicted& is_evicted);

    // A series of these two ends with a call of `flush`.
    void put(std::string_view key, std::uint64_t hashed, std::string_view value);
    void erase(std::uint64_t hashed);
    void flush();

    std::size_t memory_bytes() const { return index_.memory_bytes(); }
    // Limits the memory, and in proportion the file. The oldest copies give way to new ones.
    void limit(std::size_t most_bytes);

private:
    using Place = ScratchIndex::Place;

    void copy_saved(std::size_t count, const IsEvicted& is_evicted);
    void write();
    void compact();

    SavedState& saved_;
    bool is_copying_ = false;         // Never reset: a skipped copy would leave an outdated one.
    std::size_t skipped_count_ = 0;   // Of recent copies; zero once they are made up for.
    std::size_t searched_count_ = 0;  // In the same period, or since the last `copy_saved`.
    std::string next_saved_key_;      // Where `copy_saved` continues.

    std::unique_ptr<ScratchFile> file_;  // Null while there is no copy.
    std::size_t file_bytes_ = 0;
    std::size_t most_file_bytes_ = 0;
    ScratchIndex index_;
    // The entries that the file lacks, and the changes that the index lacks.
    std::vector<std::uint8_t> unwritten_;
    std::vector<std::pair<std::uint64_t, Place>> unindexed_;
};

}  // namespace pabal::streams
