// The one measure of how much two names resemble each other, also for Python. It may word a message
// or refuse a name, but never choose a result.
#pragma once

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <string_view>
#include <utility>
#include <vector>

namespace pabal {

// Returns how many bytes must be inserted, removed, replaced or swapped with their neighbour to
// turn `a` into `b`.
inline std::size_t edit_distance(std::string_view a, std::string_view b) {
    // The distances between the last three prefixes of `a` and each prefix of `b`.
    std::vector<std::size_t> older(b.size() + 1), old(b.size() + 1), row(b.size() + 1);
    std::iota(row.begin(), row.end(), std::size_t{0});
    for (std::size_t i = 0; i < a.size(); ++i) {
        std::swap(older, old);
        std::swap(old, row);
        row[0] = i + 1;
        for (std::size_t j = 0; j < b.size(); ++j) {
            row[j + 1] = std::min({old[j] + (a[i] != b[j]), row[j] + 1, old[j + 1] + 1});
            if (i > 0 && j > 0 && a[i] == b[j - 1] && a[i - 1] == b[j])
                row[j + 1] = std::min(row[j + 1], older[j - 1] + 1);
        }
    }
    return row.back();
}

}  // namespace pabal
