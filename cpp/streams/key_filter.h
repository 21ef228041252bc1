// A Bloom filter of hashed keys, which grows with their number. It never denies a key that was
// added, and wrongly admits about one in a hundred others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace pabal::streams {

class KeyFilter {
public:
    bool may_contain(std::uint64_t hashed) const;
    void prefetch(std::uint64_t hashed) const;
    // If the filter is full, it grows to take `expected` more keys, as far as `most_bytes` allows.
    // Beyond that it admits more and more other keys.
    void add(std::span<const std::uint64_t> hashes, std::size_t expected, std::size_t most_bytes);

    std::size_t size() const { return size_; }
    std::size_t memory_bytes() const { return word_count_ * sizeof(std::uint64_t); }

private:
    void grow(std::size_t expected, std::size_t most_bytes);

    // All bits of a key are in one word of the level that was the last when it was added.
    std::vector<std::vector<std::uint64_t>> levels_;
    std::size_t word_count_ = 0;
    std::size_t size_ = 0;
};

}  // namespace pabal::streams
