// The slots of one space of a `State`, in the order of their keys. New slots are sorted in only
// when a scan needs them, which is much cheaper for many at once.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "streams/slot_table.h"

namespace pabal::streams {

class SortedSlots {
    // Each leaf has the slots from its key up to that of the next leaf.
    using Leaves = std::map<std::string, std::vector<Slot*>, std::less<>>;

public:
    // Valid until the next call of `from` or `update`.
    class Cursor {
    public:
        // Returns null at the end.
        Slot* slot() const { return leaf_ == end_ ? nullptr : leaf_->second[index_]; }
        void next();

    private:
        friend class SortedSlots;
        Cursor(Leaves::const_iterator leaf, Leaves::const_iterator end, std::size_t index);

        Leaves::const_iterator leaf_;
        Leaves::const_iterator end_;
        std::size_t index_;
    };

    void add(Slot* slot) { unsorted_.push_back(slot); }
    // Returns the slots whose keys are not below `key`.
    Cursor from(std::string_view key);
    // See `SlotTable::sweep`.
    void update();
    std::size_t memory_bytes() const;

private:
    void sort_in();
    void split(Leaves::iterator leaf);

    Leaves leaves_{{"", {}}};
    std::size_t sorted_count_ = 0;
    std::vector<Slot*> unsorted_;
};

}  // namespace pabal::streams
