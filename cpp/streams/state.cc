#include "streams/state.h"

#include <algorithm>
#include <bit>

#include "base/assert.h"
#include "streams/sort_by_key.h"

namespace pabal::streams {
namespace {

// A sweep keeps the chunks that it frees until it has updated all lists of slots.
constexpr std::size_t sweeps_per_round = 4;
constexpr std::size_t keys_ahead = 8;

}  // namespace

State::State(SavedState* saved, bool is_queryable)
    : saved_(*saved), is_queryable_(is_queryable), evicted_(saved), copies_(saved) {}

// --- Reading

Slot* State::slot(std::string_view key) {
    const std::uint64_t hashed = SlotTable::hash(key);
    if (Slot* found = find_slot(key, hashed)) return found;
    if (evicted_.may_have(key, hashed)) return look_up({&key, 1}, true).front();
    return add_slot(key, hashed, expected_bytes(key));
}

std::vector<Slot*> State::look_up(std::span<const std::string_view> keys, bool adds_missing) {
    std::vector<std::uint64_t> hashes(keys.size() + 2 * keys_ahead);
    std::ranges::transform(keys, hashes.begin(), SlotTable::hash);
    std::vector<Slot*> found(keys.size());
    const auto add_if_missing = [&](std::size_t index) {
        if (found[index] == nullptr && adds_missing)
            found[index] = add_slot(keys[index], hashes[index], expected_bytes(keys[index]));
    };
    std::vector<std::size_t> on_disk;
    std::vector<std::string_view> keys_on_disk;
    std::vector<std::uint64_t> hashes_on_disk;
    for (std::size_t index = 0; index < keys.size(); ++index) {
        prefetch(std::span(hashes).subspan(index));
        if (keys[index].empty()) continue;
        found[index] = find_slot(keys[index], hashes[index]);
        if (found[index] == nullptr && evicted_.may_have(keys[index], hashes[index])) {
            on_disk.push_back(index);
            keys_on_disk.push_back(keys[index]);
            hashes_on_disk.push_back(hashes[index]);
        } else {
            add_if_missing(index);
        }
    }
    const std::vector<Slot*> loaded = load(keys_on_disk, hashes_on_disk);
    for (std::size_t place = 0; const std::size_t index : on_disk) {
        found[index] = loaded[place++];
        if (found[index] == nullptr) found[index] = slots_.find(keys[index], hashes[index]);
        add_if_missing(index);
    }
    return found;
}

// Starts to load the memory for the keys that follow the first of `hashes`.
void State::prefetch(std::span<const std::uint64_t> hashes) const {
    slots_.prefetch_bucket(hashes[2 * keys_ahead]);
    evicted_.prefetch(hashes[2 * keys_ahead]);
    slots_.prefetch_slot(hashes[keys_ahead]);
}

// Adds slots for those of the keys that are on the disk. None of them has a slot. Returns the
// slots of those that had a copy, and null for the others.
std::vector<Slot*> State::load(std::span<const std::string_view> keys,
                               std::span<const std::uint64_t> hashes) {
    std::vector<Slot*> copied(keys.size());
    copies_.get(keys, hashes, [&](std::size_t index, std::string_view value) {
        Slot* found = slots_.find(keys[index], hashes[index]);
        copied[index] = found != nullptr ? found : add_loaded(keys[index], hashes[index], value);
        copied[index]->is_copied_ = true;
    });
    std::vector<std::string_view> others;
    for (std::size_t index = 0; index < keys.size(); ++index) {
        if (copied[index] == nullptr) others.push_back(keys[index]);
    }
    if (!others.empty()) load_saved(std::move(others));
    return copied;
}

void State::load_saved(std::vector<std::string_view> keys) {
    sort_by_key(&keys, std::identity());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    std::size_t missed_count = keys.size();
    saved_.get(keys, [&](std::size_t index, std::string_view value) {
        add_loaded(keys[index], SlotTable::hash(keys[index]), value);
        --missed_count;
    });
    evicted_.missed(missed_count);
    copies_.searched(keys.size() - missed_count, [&](std::string_view key, std::uint64_t hashed) {
        return is_evicted(key, hashed);
    });
}

bool State::is_evicted(std::string_view saved_key, std::uint64_t hashed) const {
    const auto has_key = [&](const KeyRange& range) {
        return range.first <= saved_key && saved_key < range.end;
    };
    return slots_.find(saved_key, hashed) == nullptr &&
           std::ranges::none_of(erased_ranges_, has_key);
}

Slot* State::add_loaded(std::string_view key, std::uint64_t hashed, std::string_view value) {
    Slot* added = add_slot(key, hashed, value.size());
    set_value(added, value);
    added->is_committed_ = added->is_on_disk_ = true;
    return added;
}

State::Groups State::group(std::span<const std::string_view> keys) {
    const std::vector<Slot*> found = slots(keys);
    Groups groups{{}, std::vector<std::uint32_t>(keys.size(), UINT32_MAX)};
    // A hash table of the groups, by the addresses of their slots.
    std::vector<std::uint32_t> table(std::bit_ceil(2 * keys.size() + 1), UINT32_MAX);
    const std::size_t mask = table.size() - 1;
    for (std::size_t index = 0; index < keys.size(); ++index) {
        if (found[index] == nullptr) continue;
        const std::uint64_t address = std::bit_cast<std::uintptr_t>(found[index]);
        std::size_t at = (address * 0x9e37'79b9'7f4a'7c15U >> 32U) & mask;
        while (table[at] != UINT32_MAX && groups.slots[table[at]] != found[index])
            at = (at + 1) & mask;
        if (table[at] == UINT32_MAX) {
            table[at] = static_cast<std::uint32_t>(groups.slots.size());
            groups.slots.push_back(found[index]);
        }
        groups.indexes[index] = table[at];
    }
    return groups;
}

Slot* State::find_slot(std::string_view key, std::uint64_t hashed) {
    Slot* found = slots_.find(key, hashed);
    if (found != nullptr) found->is_used_ = true;
    return found;
}

std::optional<std::string_view> State::get(std::string_view key) {
    const std::uint64_t hashed = SlotTable::hash(key);
    const Slot* found = evicted_.may_have(key, hashed) ? slot(key) : find_slot(key, hashed);
    return found != nullptr ? value_of(*found, false) : std::nullopt;
}

std::optional<std::string_view> State::get_committed(std::string_view key) {
    const Slot* found = find({&key, 1}).front();
    return found != nullptr ? value_of(*found, true) : std::nullopt;
}

std::optional<std::string_view> State::value_of(const Slot& slot, bool is_committed) {
    if (is_committed && slot.is_changed_) {
        if (!slot.is_committed_) return std::nullopt;
        replaced_by_slot_.insert(replaced_.begin(), replaced_.end());
        replaced_.clear();
        return replaced_by_slot_.at(&slot);
    }
    if (!slot.exists_) return std::nullopt;
    return slot.value();
}

void State::scan(std::string_view prefix, std::string_view from, const SavedState::Visit& visit) {
    merge(prefix, from, false, visit);
}

void State::scan_committed(std::string_view prefix, std::string_view from,
                           const SavedState::Visit& visit) {
    merge(prefix, from, true, visit);
}

// Visits the slots and the saved keys in one order. A slot hides the saved value of its key.
void State::merge(std::string_view prefix, std::string_view from, bool is_committed,
                  const SavedState::Visit& visit) {
    const char space = prefix.front();
    if (!sorted_.contains(space)) {
        SortedSlots& all = sorted_[space];
        slots_.for_each([&](Slot* one) {
            if (one->key().front() == space) all.add(one);
        });
    }
    SortedSlots::Cursor next = sorted_.at(space).from(std::max(prefix, from));
    bool goes_on = true;
    const auto has_slot = [&] {
        return goes_on && next.slot() != nullptr && next.slot()->key().starts_with(prefix);
    };
    const auto visit_slot = [&] {
        if (const auto value = value_of(*next.slot(), is_committed))
            goes_on = visit(next.slot()->key(), *value);
        next.next();
    };
    if (evicted_.has_space(space)) {
        saved_.scan(prefix, from, [&](std::string_view key, std::string_view value) {
            while (has_slot() && next.slot()->key() < key) visit_slot();
            if (has_slot() && next.slot()->key() == key) {
                visit_slot();
            } else if (goes_on) {
                goes_on = visit(key, value);
            }
            return goes_on;
        });
    }
    while (has_slot()) visit_slot();
}

// --- Writing

Slot* State::add_slot(std::string_view key, std::uint64_t hashed, std::size_t value_bytes) {
    Slot* added = slots_.add(key, hashed, value_bytes);
    if (const auto space = sorted_.find(key.front()); space != sorted_.end())
        space->second.add(added);
    ++gone_count_;
    return added;
}

std::size_t State::expected_bytes(std::string_view key) const {
    return recent_bytes_[static_cast<unsigned char>(key.front())];
}

void State::begin_change(Slot* slot) {
    if (slot->is_changed_) return;
    slot->is_changed_ = true;
    changes_.push_back(slot);
    if (is_queryable_ && slot->exists_)
        replaced_.emplace_back(slot, replaced_bytes_.copy(slot->value()));
}

// A null value removes the key.
void State::set_value(Slot* slot, std::string_view value) {
    gone_count_ -= is_gone(*slot) ? 1 : 0;
    slot->is_copied_ = false;
    if (value.data() == nullptr) {
        slots_.clear_value(slot);
    } else {
        slots_.set_value(slot, value);
    }
    gone_count_ += is_gone(*slot) ? 1 : 0;
}

void State::set_on_disk(Slot* slot, bool is_on_disk) {
    gone_count_ -= is_gone(*slot) ? 1 : 0;
    slot->is_on_disk_ = is_on_disk;
    gone_count_ += is_gone(*slot) ? 1 : 0;
}

void State::put(Slot* slot, std::string_view value) {
    if (!slot->exists_) {
        // Follows growing sizes at once, but not a single large one, and shrinking sizes slowly.
        std::uint16_t& recent = recent_bytes_[static_cast<unsigned char>(slot->key().front())];
        const std::size_t most = std::min<std::size_t>(2 * std::size_t{recent} + 32, UINT16_MAX);
        const std::size_t least = recent - (recent + 15U) / 16;
        recent = static_cast<std::uint16_t>(std::clamp(value.size(), least, most));
    }
    begin_change(slot);
    set_value(slot, value.empty() ? "" : value);
}

void State::erase(Slot* slot) {
    if (!slot->exists_) return;
    begin_change(slot);
    set_value(slot, {});
}

void State::insert(std::string_view key, std::string_view value) {
    const std::uint64_t hashed = SlotTable::hash(key);
    Slot* found = slots_.find(key, hashed);
    put(found != nullptr ? found : add_slot(key, hashed, value.size()), value);
}

void State::erase_found(std::string_view key) {
    const std::uint64_t hashed = SlotTable::hash(key);
    if (Slot* found = slots_.find(key, hashed)) return erase(found);
    Slot* added = add_slot(key, hashed, 0);
    set_on_disk(added, true);
    added->is_committed_ = true;
    begin_change(added);
}

void State::erase_for_good(KeyRange range, std::span<const std::string_view> keys) {
    std::vector<std::uint64_t> hashes(keys.size() + 2 * keys_ahead);
    std::ranges::transform(keys, hashes.begin(), SlotTable::hash);
    const std::size_t count = erased_on_disk_.size();
    for (std::size_t index = 0; index < keys.size(); ++index) {
        slots_.prefetch_bucket(hashes[index + 2 * keys_ahead]);
        slots_.prefetch_slot(hashes[index + keys_ahead]);
        if (Slot* found = slots_.find(keys[index], hashes[index])) {
            erase(found);
        } else {
            erased_on_disk_.push_back(replaced_bytes_.copy(keys[index]));
            copies_.erase(hashes[index]);
        }
    }
    copies_.flush();
    if (erased_on_disk_.size() == count) return;
    const auto before = std::ranges::find(erased_ranges_, range.first, &KeyRange::end);
    if (before == erased_ranges_.end()) return erased_ranges_.push_back(std::move(range));
    before->end = std::move(range.end);
}

void State::for_each_change(const std::function<void(const Record&)>& visit) const {
    for (const std::string_view key : erased_on_disk_) visit({key});
    for (const Slot* slot : changes_) {
        if (slot->exists_) {
            visit({slot->key(), slot->value()});
        } else if (slot->is_committed_) {  // Otherwise the key has come and gone since.
            visit({slot->key()});
        }
    }
}

void State::committed() {
    evicted_.removed(erased_on_disk_.size());
    erased_on_disk_.clear();
    for (Slot* slot : changes_) note_committed(slot);
    changes_.clear();
    replaced_.clear();
    replaced_by_slot_ = {};
    replaced_bytes_.clear();
    drop_gone_slots();
}

void State::note_committed(Slot* slot) {
    slot->is_changed_ = false;
    slot->is_committed_ = slot->exists_;
    if (!slot->is_unsaved_) unsaved_.push_back(slot);
    slot->is_unsaved_ = true;
}

// --- Restoring, saving and evicting

void State::restore(std::span<const Record> records) {
    std::vector<std::uint64_t> hashes(records.size() + 2 * keys_ahead);
    std::ranges::transform(records, hashes.begin(), SlotTable::hash, &Record::key);
    for (std::size_t index = 0; index < records.size(); ++index) {
        prefetch(std::span(hashes).subspan(index));
        const std::string_view key = records[index].key;
        const std::string_view value = records[index].value;
        if (key.empty()) continue;  // No task has written this record.
        Slot* found = find_slot(key, hashes[index]);
        if (found == nullptr) {
            const bool may_be_on_disk = evicted_.may_have(key, hashes[index]);
            if (value.data() == nullptr && !may_be_on_disk) continue;
            found = add_slot(key, hashes[index], value.size());
            set_on_disk(found, may_be_on_disk);
        }
        set_value(found, value);
        note_committed(found);
    }
    drop_gone_slots();
}

void State::save(const Write& write) {
    ASSERT(changes_.empty(), "only committed state is saved");
    std::vector<Slot*> slots = std::exchange(unsaved_, {});
    std::size_t removed_count = 0;
    std::erase_if(slots, [&](Slot* slot) {
        const bool was_gone = is_gone(*slot);
        removed_count += !was_gone && !slot->exists_ ? 1 : 0;
        slot->is_unsaved_ = false;
        set_on_disk(slot, slot->exists_);
        return was_gone;
    });
    sort_by_key(&slots, [](const Slot* slot) { return slot->key(); });
    write(std::exchange(erased_ranges_, {}), slots);
    evicted_.removed(removed_count);
    drop_gone_slots();
}

bool State::evict(std::size_t most_bytes) {
    ASSERT(changes_.empty(), "only committed state is evicted");
    evicted_.limit(most_bytes / 4);
    // The filter and the index of the copies leave three eighths to the slots.
    copies_.limit(most_bytes / 8 * 5 - std::min(evicted_.memory_bytes(), most_bytes / 2));
    // A slot that was used stays for one round.
    for (std::size_t left = 2 * slots_.log_bytes(); memory_bytes() > most_bytes && left > 0;) {
        // An index of copies leaves room for fewer slots. Moving the unsaved ones then costs less
        // than merging many small saves on the disk.
        const std::size_t most_unsaved = slots_.size() * (copies_.memory_bytes() > 0 ? 3 : 2) / 4;
        if (unsaved_.size() > most_unsaved) return false;
        const std::size_t most = slots_.log_bytes() / sweeps_per_round;
        const std::size_t bytes = std::clamp(memory_bytes() - most_bytes, most / 4, most) + 1;
        sweep(bytes, true);
        left -= std::min(left, bytes);
    }
    return memory_bytes() <= most_bytes || unsaved_.empty();
}

// Frees the slots that are gone, once there are enough of them to pay for moving the others.
void State::drop_gone_slots() {
    if (2 * gone_count_ <= slots_.size()) return;
    const std::size_t bytes = slots_.log_bytes() / sweeps_per_round + 1;
    for (std::size_t count = 0; count < sweeps_per_round && 4 * gone_count_ > slots_.size();
         ++count) {
        sweep(bytes, false);
    }
}

void State::sweep(std::size_t bytes, bool evicts) {
    std::vector<std::uint64_t> evicted;
    const std::size_t expected = 2 * slots_.size();
    const auto stays = [&](Slot* slot, std::uint64_t hashed) {
        if (is_gone(*slot)) {
            --gone_count_;
            copies_.erase(hashed);
            return false;
        }
        if (!evicts) return true;
        const bool is_needed = slot->is_used_ || slot->is_unsaved_;
        slot->is_used_ = false;
        if (is_needed) return true;
        if (slot->is_copied_) return false;  // It was evicted before.
        copies_.put(slot->key(), hashed, slot->value());
        evicted_.add_space(slot->key().front());
        evicted.push_back(hashed);
        return false;
    };
    slots_.sweep(bytes, stays, [&] {
        SlotTable::update(&unsaved_);
        for (auto& [space, slots] : sorted_) slots.update();
    });
    evicted_.add(evicted, expected);
    copies_.flush();
}

std::size_t State::memory_bytes() const {
    std::size_t bytes = slots_.memory_bytes() + evicted_.memory_bytes() + copies_.memory_bytes();
    for (const auto& [space, slots] : sorted_) bytes += slots.memory_bytes();
    // Unsaved slots count twice, because a save sorts them.
    return bytes + (changes_.size() + 2 * unsaved_.size()) * sizeof(void*);
}

}  // namespace pabal::streams
