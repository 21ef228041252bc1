// Sets of indexes that can be united. The smallest index of a set stands for it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace pabal::streams {

class DisjointSets {
public:
    explicit DisjointSets(std::size_t count = 0) {
        while (parents_.size() < count) add();
    }

    std::size_t size() const { return parents_.size(); }
    // Returns a new index, which is a set of its own.
    std::size_t add() { return parents_.emplace_back(parents_.size()); }
    std::size_t find(std::size_t index) {
        while (parents_[index] != index) index = parents_[index] = parents_[parents_[index]];
        return index;
    }
    void unite(std::size_t a, std::size_t b) {
        a = find(a);
        b = find(b);
        parents_[std::max(a, b)] = std::min(a, b);
    }

private:
    std::vector<std::size_t> parents_;
};

}  // namespace pabal::streams
