// The keys and values of one store in one task: what was used lately, in memory, on top of the
// saved state. A change is first uncommitted, then committed, and then saved; only committed
// changes reach the disk. The first byte of a key is its space. Keys are sorted only in spaces that
// are scanned.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "columns/binary_parts.h"
#include "streams/saved_state.h"
#include "streams/slot_table.h"

namespace pabal::streams {

// Keys and values are made of these parts. Their forms must not change between releases.
using columns::PartReader;
using columns::put_signed;
using columns::put_sized;
using columns::put_sortable;

class State {
public:
    struct Entry {
        std::string value;
        std::uint32_t group = UINT32_MAX;  // Used by `State::group`.
        bool is_marked = false;            // For the step that owns the state.
        bool exists = false;
        bool is_changed = false;  // Since the last commit.
        bool is_unsaved = false;
        bool is_committed = false;  // The key existed at the last commit.
        bool is_on_disk = false;
    };
    // Stays valid until the next call of `committed`, `save` or `evict`.
    using Slot = SlotTable<Entry>::Slot;

    // A queryable state remembers the committed values of changed keys.
    State(SavedState* saved, bool is_queryable);

    // Returns the slot of a key, whether the key exists or not.
    Slot* slot(std::string_view key) { return slot(key, slots_.hash(key)); }
    // Does the same for the keys of a batch, and faster.
    struct Groups {
        std::vector<Slot*> slots;  // One for each distinct key.
        std::vector<std::uint32_t>
            indexes;  // Into `slots`, for each key; UINT32_MAX for an empty one.
    };
    Groups group(std::span<const std::string_view> keys);
    // The view is valid until the key is changed, and no longer than a slot.
    std::optional<std::string_view> get(std::string_view key);
    void put(Slot* slot, std::string_view value);
    void put(std::string_view key, std::string_view value) { put(slot(key), value); }
    // Does the same without reading the disk, for a key that is not there.
    void insert(std::string_view key, std::string_view value);
    void erase(Slot* slot);
    void erase(std::string_view key) { erase(slot(key)); }
    // As in `SavedState`. `prefix` is not empty, and `visit` must not use the state.
    void scan(std::string_view prefix, std::string_view from, const SavedState::Visit& visit);

    // For queries.
    std::optional<std::string_view> get_committed(std::string_view key);
    void scan_committed(std::string_view prefix, std::string_view from,
                        const SavedState::Visit& visit);

    // Returns the slots that were changed since the last commit, in the order of the first change.
    const std::vector<Slot*>& changes() const { return changes_; }
    void committed();
    // Passes each committed change on; a null value removes the key.
    void save(const std::function<void(std::string_view key, std::string_view value)>& write);
    void evict();
    std::size_t memory_bytes() const { return memory_bytes_; }

private:
    struct Space {
        std::map<std::string_view, Slot*> sorted;
        std::vector<Slot*> unsorted;
    };

    Slot* slot(std::string_view key, std::size_t hashed);
    Slot* add_slot(std::string_view key, std::size_t hashed);
    void begin_change(Slot* slot);
    void set_value(Slot* slot, std::string_view value);
    std::optional<std::string_view> value_of(const Slot& slot, bool is_committed) const;
    void merge(std::string_view prefix, std::string_view from, bool is_committed,
               const SavedState::Visit& visit);
    void drop_removed_slots();

    SavedState& saved_;
    const bool is_queryable_;
    bool is_complete_ = true;  // Every key on disk has a slot.
    SlotTable<Entry> slots_;
    std::map<char, Space> spaces_;
    std::vector<Slot*> changes_;
    std::vector<Slot*> unsaved_;
    std::unordered_map<const Slot*, std::string> committed_values_;
    std::size_t removed_count_ = 0;  // About how many slots have no value.
    std::size_t memory_bytes_ = 0;
};

}  // namespace pabal::streams
