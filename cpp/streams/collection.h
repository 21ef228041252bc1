// A sorted map that belongs to one key, such as the distinct values of a group, or the rows that
// wait in a join. A small one is a part of its owner's entry, and costs no further look-up. A large
// one has an entry 'm' + number + item for each item, so that a change writes only that item.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "streams/state.h"

namespace pabal::streams {

// The large collections of a state.
class Collections {
public:
    explicit Collections(State* state);

    // Removes at most `limit` items of collections that were discarded. Returns true if more are
    // left.
    bool clean(std::size_t limit);

private:
    friend class Collection;

    std::string next_prefix();

    State& state_;
    bool has_discarded_ = true;  // False if the state is known to have none.
};

// The owner has to store `write` after each change.
class Collection {
public:
    // `stored` comes from `write`, or is empty.
    explicit Collection(Collections* all, std::string_view stored = "");
    void write(std::string* out) const;

    std::int64_t size() const { return size_; }
    bool empty() const { return size_ == 0; }
    bool is_large() const { return !prefix_.empty(); }
    // Reads these items of a large collection from the disk at once, which is faster.
    void load(std::span<const std::string_view> items) const;

    // The view is valid until the next change.
    std::optional<std::string_view> get(std::string_view item) const;
    void put(std::string_view item, std::string_view value);
    // The item must exist.
    void erase(std::string_view item);
    // Visits the items from `from` on, in order, until `visit` returns false. `visit` must not use
    // the state.
    void scan(std::string_view from, const SavedState::Visit& visit) const;
    // Does the same from the start, and erases the items for which `visit` returns true.
    void erase_while(const SavedState::Visit& visit);
    // Gives up all items.
    void discard();

private:
    std::string entry_of(std::string_view item) const { return prefix_ + std::string(item); }
    // Returns where an item of a small collection is or belongs, and how many bytes it has there.
    std::pair<std::size_t, std::size_t> place_of(std::string_view item) const;
    void spread();

    Collections* all_;
    std::int64_t size_ = 0;
    std::string items_;   // Of a small one: each sized, and followed by its sized value.
    std::string prefix_;  // Of the entries of a large one.
    // No item of a large one is below this, so a scan need not pass those that were erased.
    std::string lowest_;
};

}  // namespace pabal::streams
