// Where the entries of a scratch file lie, by the hashes of their keys. It takes 9 to 13 bytes an
// entry, because it keeps only a part of the hash: the place that it returns may be that of another
// key, and two such keys replace each other. It may forget any entry, but never returns a place
// that was replaced.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace pabal::streams {

class ScratchIndex {
public:
    // Offsets and sizes are multiples of the unit.
    static constexpr std::size_t unit_bytes = 16;
    static constexpr std::size_t most_entry_bytes = 127 * unit_bytes;
    static constexpr std::size_t most_file_bytes = std::size_t{1} << 31U;
    struct Place {
        std::uint32_t offset = 0;
        std::uint32_t bytes = 0;  // Zero if there is no entry.

        bool operator==(const Place&) const = default;
    };

    bool empty() const { return size_ == 0; }
    // Returns whether further entries would soon make it forget others.
    bool is_full() const;
    std::size_t entry_bytes() const { return entry_bytes_; }
    std::size_t memory_bytes() const { return pages_.size() * sizeof(Page); }

    Place find(std::uint64_t hashed) const;
    void prefetch(std::uint64_t hashed) const;
    // An empty place removes the entry.
    void set(std::uint64_t hashed, Place place);
    // Does the same for an entry that exists, and forgets no other.
    void move(std::uint64_t hashed, Place place) { store(hashed, place); }
    // Beyond this, the index forgets the entries with the lowest offsets. It keeps one page.
    void limit(std::size_t most_bytes);
    void forget_below(std::size_t offset);
    void clear();

private:
    // A hash table with open addressing. Pages are small, so that the index grows into the memory
    // that evicted keys have freed, and needs no second copy of itself meanwhile.
    using Page = std::array<std::uint64_t, 256>;

    std::size_t page_of(std::uint64_t hashed) const;
    std::uint64_t* bucket_of(std::uint64_t hashed) const;
    void store(std::uint64_t hashed, Place place);
    std::size_t offset_of_newest(std::size_t count) const;

    std::vector<std::unique_ptr<Page>> pages_;  // Null while a page is empty.
    std::size_t most_pages_ = 1;
    std::size_t size_ = 0;
    std::size_t used_count_ = 0;  // Of buckets. Those of removed entries stay used.
    std::size_t entry_bytes_ = 0;
};

}  // namespace pabal::streams
