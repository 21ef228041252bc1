#include "streams/sorted_slots.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "streams/sort_by_key.h"

namespace pabal::streams {
namespace {

constexpr std::ptrdiff_t slots_per_leaf = 256;  // After a split; a leaf may grow to twice that.

}  // namespace

SortedSlots::Cursor::Cursor(Leaves::const_iterator leaf, Leaves::const_iterator end,
                            std::size_t index)
    : leaf_(leaf), end_(end), index_(index) {
    for (; leaf_ != end_ && index_ == leaf_->second.size(); index_ = 0) ++leaf_;
}

void SortedSlots::Cursor::next() {
    constexpr std::size_t ahead = 8;
    if (index_ + ahead < leaf_->second.size()) leaf_->second[index_ + ahead]->prefetch();
    *this = Cursor(leaf_, end_, index_ + 1);
}

SortedSlots::Cursor SortedSlots::from(std::string_view key) {
    if (!unsorted_.empty()) sort_in();
    const auto leaf = std::prev(leaves_.upper_bound(key));
    const auto first = std::ranges::lower_bound(leaf->second, key, {}, &Slot::key);
    return {leaf, leaves_.end(), static_cast<std::size_t>(first - leaf->second.begin())};
}

void SortedSlots::sort_in() {
    std::vector<Slot*> added = std::exchange(unsorted_, {});
    sort_by_key(&added, [](const Slot* slot) { return slot->key(); });
    sorted_count_ += added.size();
    std::vector<Slot*> merged;
    for (auto next = added.begin(); next != added.end();) {
        const auto after = leaves_.upper_bound((*next)->key());
        const auto leaf = std::prev(after);
        const std::vector<Slot*>& slots = leaf->second;
        merged.clear();
        auto old = slots.begin();
        for (; next != added.end() && (after == leaves_.end() || (*next)->key() < after->first);
             ++next) {
            const auto place =
                std::ranges::lower_bound(old, slots.end(), (*next)->key(), {}, &Slot::key);
            merged.insert(merged.end(), std::exchange(old, place), place);
            merged.push_back(*next);
        }
        merged.insert(merged.end(), old, slots.end());
        leaf->second = merged;
        split(leaf);
    }
}

void SortedSlots::split(Leaves::iterator leaf) {
    std::vector<Slot*>& slots = leaf->second;
    if (std::ssize(slots) < 2 * slots_per_leaf) return;
    while (std::ssize(slots) >= 2 * slots_per_leaf) {
        const auto first = slots.end() - slots_per_leaf;
        leaves_.emplace_hint(std::next(leaf), (*first)->key(), std::vector(first, slots.end()));
        slots.erase(first, slots.end());
    }
    slots.shrink_to_fit();
}

void SortedSlots::update() {
    SlotTable::update(&unsorted_);
    unsorted_.shrink_to_fit();
    sorted_count_ = 0;
    for (auto& [key, slots] : leaves_) {
        SlotTable::update(&slots);
        if (2 * slots.size() < slots.capacity()) slots.shrink_to_fit();
        sorted_count_ += slots.size();
    }
    std::erase_if(leaves_,
                  [](const auto& leaf) { return leaf.second.empty() && !leaf.first.empty(); });
}

std::size_t SortedSlots::memory_bytes() const {
    return (sorted_count_ + unsorted_.capacity()) * sizeof(void*);
}

}  // namespace pabal::streams
