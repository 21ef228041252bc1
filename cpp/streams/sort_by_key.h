// Sorts many items by keys of bytes that lie all over the memory. It compares eight bytes at a
// time, which it keeps beside the items, and reads a key again only to break a tie.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/big_endian.h"

namespace pabal::streams {

// Returns the seven bytes of a key from `depth` on, and in the last byte how many there are. That
// is eight if more follow.
inline std::uint64_t digest_of(std::string_view key, std::size_t depth) {
    const std::string_view rest = key.substr(depth);
    std::array<std::uint8_t, 8> bytes{};
    if (rest.size() >= bytes.size()) {
        std::copy_n(rest.begin(), bytes.size(), bytes.begin());
    } else {
        std::ranges::copy(rest, bytes.begin());
    }
    const std::uint64_t count = std::min(rest.size(), bytes.size());
    return (load_big_endian<std::uint64_t>(bytes.data()) & ~std::uint64_t{0xff}) | count;
}

// An item that is a pointer needs a method `prefetch`.
template <class Item, class KeyOf>
void sort_by_key(std::vector<Item>* items, KeyOf key_of) {
    using Entry = std::pair<std::uint64_t, Item>;
    std::vector<Entry> entries;
    entries.reserve(items->size());
    for (const Item& item : *items) entries.emplace_back(0, item);

    // Ranges whose keys have the same bytes up to a depth.
    std::vector<std::pair<std::span<Entry>, std::size_t>> ties = {{entries, 0}};
    while (!ties.empty()) {
        const auto [range, depth] = ties.back();
        ties.pop_back();
        for (std::size_t index = 0; index < range.size(); ++index) {
            if constexpr (std::is_pointer_v<Item>) {
                constexpr std::size_t ahead = 16;
                if (index + ahead < range.size()) range[index + ahead].second->prefetch();
            }
            range[index].first = digest_of(key_of(range[index].second), depth);
        }
        const auto is_less = [](const Entry& a, const Entry& b) { return a.first < b.first; };
        if (!std::ranges::is_sorted(range, is_less)) std::ranges::sort(range, is_less);
        for (std::size_t first = 0, end = 0; first < range.size(); first = end) {
            while (end < range.size() && range[end].first == range[first].first) ++end;
            if (end - first > 1 && (range[first].first & 0xffU) == 8)
                ties.emplace_back(range.subspan(first, end - first), depth + 7);
        }
    }
    std::ranges::transform(entries, items->begin(), &Entry::second);
}

}  // namespace pabal::streams
