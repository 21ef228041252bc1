// The keys and values of one store in one task: what was used lately, in memory, on top of the
// saved state. A change is first uncommitted, then committed, and then saved; only committed
// changes reach the disk. The first byte of a key is its space. Keys are sorted only in spaces that
// are scanned. A `Slot` stays valid until the next call of `committed`, `save` or `evict`.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "columns/arena.h"
#include "columns/binary_parts.h"
#include "streams/evicted_keys.h"
#include "streams/evicted_values.h"
#include "streams/record.h"
#include "streams/saved_state.h"
#include "streams/slot_table.h"
#include "streams/sorted_slots.h"

namespace pabal::streams {

// Keys and values are made of these parts. Their forms must not change between releases.
using columns::PartReader;
using columns::put_signed;
using columns::put_sized;
using columns::put_sortable;

class State {
public:
    // A queryable state remembers the committed values of changed keys.
    State(SavedState* saved, bool is_queryable);
    // For a step that reads nearly every key again: evicted keys get a copy from the first one on.
    void expect_reads() { copies_.start_copying(); }

    // Returns the slot of a key, whether the key exists or not.
    Slot* slot(std::string_view key);
    // Does the same for the keys of a batch, and much faster. An empty key gives null.
    std::vector<Slot*> slots(std::span<const std::string_view> keys) { return look_up(keys, true); }
    // Does the same for keys that will not be written. Those that do not exist may give null.
    std::vector<Slot*> find(std::span<const std::string_view> keys) { return look_up(keys, false); }
    struct Groups {
        std::vector<Slot*> slots;            // One for each distinct key.
        std::vector<std::uint32_t> indexes;  // Into `slots`; UINT32_MAX for an empty key.
    };
    Groups group(std::span<const std::string_view> keys);
    // The view is valid until the key is changed, and no longer than a slot.
    std::optional<std::string_view> get(std::string_view key);

    void put(Slot* slot, std::string_view value);
    void put(std::string_view key, std::string_view value) { put(slot(key), value); }
    void erase(Slot* slot);
    void erase(std::string_view key) { erase(slot(key)); }
    // These do not read the disk. They are for a key that is new, and for one that a scan has
    // found.
    void insert(std::string_view key, std::string_view value);
    void erase_found(std::string_view key);
    // Erases a range, which has exactly these keys. They take no memory until the next save, but
    // may be found until then, so the range must not be used again.
    void erase_for_good(KeyRange range, std::span<const std::string_view> keys);
    // As in `SavedState`. `prefix` is not empty, and `visit` must not use the state.
    void scan(std::string_view prefix, std::string_view from, const SavedState::Visit& visit);

    // For queries.
    std::optional<std::string_view> get_committed(std::string_view key);
    void scan_committed(std::string_view prefix, std::string_view from,
                        const SavedState::Visit& visit);

    // Returns the slots that were changed since the last commit, in the order of the first change.
    const std::vector<Slot*>& changes() const { return changes_; }
    // Visits the records for the changelog.
    void for_each_change(const std::function<void(const Record&)>& visit) const;
    void committed();

    // The others are for the owner, and only allowed while there is no uncommitted change.

    // Applies records of the changelog.
    void restore(std::span<const Record> records);
    // Passes on the ranges to remove from the disk, and the slots that differ from it, in the order
    // of their keys.
    using Write = std::function<void(std::span<const KeyRange>, std::span<Slot* const>)>;
    void save(const Write& write);
    // Forgets saved keys that were not used lately, until the state takes at most `most_bytes`.
    // Returns false if it needs a save to get there.
    bool evict(std::size_t most_bytes);
    std::size_t memory_bytes() const;

private:
    std::vector<Slot*> look_up(std::span<const std::string_view> keys, bool adds_missing);
    void prefetch(std::span<const std::uint64_t> hashes) const;
    std::vector<Slot*> load(std::span<const std::string_view> keys,
                            std::span<const std::uint64_t> hashes);
    void load_saved(std::vector<std::string_view> keys);
    bool is_evicted(std::string_view saved_key, std::uint64_t hashed) const;
    Slot* add_loaded(std::string_view key, std::uint64_t hashed, std::string_view value);
    Slot* find_slot(std::string_view key, std::uint64_t hashed);
    Slot* add_slot(std::string_view key, std::uint64_t hashed, std::size_t value_bytes);
    std::size_t expected_bytes(std::string_view key) const;
    void begin_change(Slot* slot);
    void set_value(Slot* slot, std::string_view value);
    void set_on_disk(Slot* slot, bool is_on_disk);
    void note_committed(Slot* slot);
    std::optional<std::string_view> value_of(const Slot& slot, bool is_committed);
    void merge(std::string_view prefix, std::string_view from, bool is_committed,
               const SavedState::Visit& visit);
    void drop_gone_slots();
    void sweep(std::size_t bytes, bool evicts);

    // A slot is gone if its key neither exists nor has to be removed from the disk.
    static bool is_gone(const Slot& slot) { return !slot.exists_ && !slot.is_on_disk_; }

    SavedState& saved_;
    const bool is_queryable_;
    SlotTable slots_;
    EvictedKeys evicted_;
    // A key's copy may be outdated while the key has a slot, and is renewed when that is dropped.
    EvictedValues copies_;
    std::map<char, SortedSlots> sorted_;                // The spaces that were scanned.
    std::array<std::uint16_t, 256> recent_bytes_ = {};  // By space: the size of recent values.
    std::vector<Slot*> changes_;
    std::vector<Slot*> unsaved_;
    std::size_t gone_count_ = 0;
    std::vector<KeyRange> erased_ranges_;           // Since the last save.
    std::vector<std::string_view> erased_on_disk_;  // Since the last commit; in `replaced_bytes_`.

    // The committed values of changed keys. Only a query pays for hashing them.
    columns::Arena replaced_bytes_;
    std::vector<std::pair<const Slot*, std::string_view>> replaced_;
    std::unordered_map<const Slot*, std::string_view> replaced_by_slot_;
};

}  // namespace pabal::streams
