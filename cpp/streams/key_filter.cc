#include "streams/key_filter.h"

#include <algorithm>

#include "streams/prefetch.h"

namespace pabal::streams {
namespace {

constexpr std::size_t keys_per_word = 4;
constexpr std::size_t fewest_words = 8;

std::uint64_t bits_of(std::uint64_t hashed) {
    std::uint64_t bits = 0;
    for (unsigned shift = 0; shift < 30; shift += 6)
        bits |= std::uint64_t{1} << (hashed >> shift & 63U);
    return bits;
}

std::size_t word_of(std::uint64_t hashed, const std::vector<std::uint64_t>& level) {
    return (hashed >> 32U) * level.size() >> 32U;
}

}  // namespace

bool KeyFilter::may_contain(std::uint64_t hashed) const {
    const std::uint64_t bits = bits_of(hashed);
    return std::ranges::any_of(
        levels_, [&](const auto& level) { return (level[word_of(hashed, level)] & bits) == bits; });
}

void KeyFilter::prefetch(std::uint64_t hashed) const {
    for (const auto& level : levels_) prefetch_memory(&level[word_of(hashed, level)]);
}

void KeyFilter::add(std::span<const std::uint64_t> hashes, std::size_t expected,
                    std::size_t most_bytes) {
    constexpr std::size_t ahead = 16;
    for (std::size_t index = 0; index < hashes.size(); ++index) {
        if (index + ahead < hashes.size()) prefetch(hashes[index + ahead]);
        const std::uint64_t hashed = hashes[index];
        if (may_contain(hashed)) continue;
        if (++size_ > word_count_ * keys_per_word) grow(expected, most_bytes);
        levels_.back()[word_of(hashed, levels_.back())] |= bits_of(hashed);
    }
}

void KeyFilter::grow(std::size_t expected, std::size_t most_bytes) {
    const std::size_t wanted = std::max(2 * word_count_, expected / keys_per_word);
    const std::size_t allowed =
        std::max(most_bytes / sizeof(std::uint64_t), word_count_) - word_count_;
    if (allowed < word_count_) return;
    word_count_ += levels_.emplace_back(std::max(std::min(wanted, allowed), fewest_words)).size();
}

}  // namespace pabal::streams
