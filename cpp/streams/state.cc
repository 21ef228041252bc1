#include "streams/state.h"

#include <algorithm>

#include "base/assert.h"

namespace pabal::streams {
namespace {

// A slot with its share of the hash table, the lists and a node of the sorted index.
constexpr std::size_t slot_overhead_bytes = 224;

std::size_t bytes_of(const State::Slot& slot) {
    return slot_overhead_bytes + slot.first.size() + slot.second.value.capacity();
}

}  // namespace

State::State(SavedState* saved, bool is_queryable) : saved_(*saved), is_queryable_(is_queryable) {
    saved_.scan("", "", [this](std::string_view, std::string_view) {
        is_complete_ = false;
        return false;
    });
}

State::Slot* State::add_slot(std::string_view key, std::size_t hashed) {
    Slot* added = slots_.add(key, hashed);
    spaces_[key.front()].unsorted.push_back(added);
    memory_bytes_ += bytes_of(*added);
    ++removed_count_;
    return added;
}

State::Slot* State::slot(std::string_view key, std::size_t hashed) {
    if (Slot* found = slots_.find(key, hashed)) return found;
    Slot* added = add_slot(key, hashed);
    if (is_complete_) return added;
    if (const auto value = saved_.get(key)) {
        set_value(added, *value);
        added->second.is_committed = added->second.is_on_disk = true;
    }
    return added;
}

State::Groups State::group(std::span<const std::string_view> keys) {
    constexpr std::size_t ahead = 6;
    std::vector<std::size_t> hashes(keys.size() + 3 * ahead);
    std::ranges::transform(keys, hashes.begin(), slots_.hash);
    Groups groups{{}, std::vector<std::uint32_t>(keys.size(), UINT32_MAX)};
    for (std::size_t index = 0; index < keys.size(); ++index) {
        slots_.prefetch_bucket(hashes[index + 3 * ahead]);
        slots_.prefetch_slot(hashes[index + 2 * ahead]);
        slots_.prefetch_key(hashes[index + ahead]);
        if (keys[index].empty()) continue;
        Slot* found = slot(keys[index], hashes[index]);
        if (found->second.group == UINT32_MAX) {
            found->second.group = static_cast<std::uint32_t>(groups.slots.size());
            groups.slots.push_back(found);
        }
        groups.indexes[index] = found->second.group;
    }
    for (Slot* found : groups.slots) found->second.group = UINT32_MAX;
    return groups;
}

std::optional<std::string_view> State::get(std::string_view key) {
    if (!is_complete_) return value_of(*slot(key), false);
    const Slot* found = slots_.find(key, slots_.hash(key));
    return found ? value_of(*found, false) : std::nullopt;
}

std::optional<std::string_view> State::get_committed(std::string_view key) {
    return value_of(*slot(key), true);
}

std::optional<std::string_view> State::value_of(const Slot& slot, bool is_committed) const {
    const Entry& entry = slot.second;
    if (is_committed && entry.is_changed) {
        if (!entry.is_committed) return std::nullopt;
        return committed_values_.at(&slot);
    }
    if (!entry.exists) return std::nullopt;
    return entry.value;
}

void State::begin_change(Slot* slot) {
    Entry& entry = slot->second;
    if (std::exchange(entry.is_changed, true)) return;
    changes_.push_back(slot);
    if (is_queryable_ && entry.exists) committed_values_.emplace(slot, entry.value);
}

void State::set_value(Slot* slot, std::string_view value) {
    Entry& entry = slot->second;
    memory_bytes_ -= entry.value.capacity();
    entry.value.assign(value);
    memory_bytes_ += entry.value.capacity();
    if (!std::exchange(entry.exists, true) && removed_count_ > 0) --removed_count_;
}

void State::put(Slot* slot, std::string_view value) {
    begin_change(slot);
    set_value(slot, value);
}

void State::insert(std::string_view key, std::string_view value) {
    const std::size_t hashed = slots_.hash(key);
    Slot* found = slots_.find(key, hashed);
    put(found ? found : add_slot(key, hashed), value);
}

void State::erase(Slot* slot) {
    if (!slot->second.exists) return;
    begin_change(slot);
    slot->second.exists = false;
    ++removed_count_;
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
    Space& space = spaces_[prefix.front()];
    for (Slot* added : space.unsorted) {
        space.sorted.emplace_hint(space.sorted.end(), added->first, added);
    }
    space.unsorted.clear();

    auto next = space.sorted.lower_bound(std::max(prefix, from));
    bool goes_on = true;
    const auto has_slot = [&] {
        return goes_on && next != space.sorted.end() && next->first.starts_with(prefix);
    };
    const auto visit_slot = [&] {
        if (const auto value = value_of(*next->second, is_committed)) {
            goes_on = visit(next->first, *value);
        }
        ++next;
    };
    if (!is_complete_) {
        saved_.scan(prefix, from, [&](std::string_view key, std::string_view value) {
            while (has_slot() && next->first < key) visit_slot();
            if (has_slot() && next->first == key) {
                visit_slot();
            } else if (goes_on) {
                goes_on = visit(key, value);
            }
            return goes_on;
        });
    }
    while (has_slot()) visit_slot();
}

void State::committed() {
    for (Slot* slot : changes_) {
        Entry& entry = slot->second;
        entry.is_changed = false;
        entry.is_committed = entry.exists;
        if (!std::exchange(entry.is_unsaved, true)) unsaved_.push_back(slot);
    }
    changes_.clear();
    committed_values_.clear();
    drop_removed_slots();
}

void State::save(const std::function<void(std::string_view, std::string_view)>& write) {
    ASSERT(changes_.empty(), "only committed state is saved");
    for (Slot* slot : unsaved_) {
        Entry& entry = slot->second;
        if (entry.exists) {
            write(slot->first, entry.value);
        } else if (entry.is_on_disk) {
            write(slot->first, {});
            ++removed_count_;
        }
        entry.is_unsaved = false;
        entry.is_on_disk = entry.exists;
    }
    unsaved_.clear();
    drop_removed_slots();
}

// Frees the slots of keys that neither exist nor have to be removed from the disk, once there are
// enough of them to pay for a pass over all slots.
void State::drop_removed_slots() {
    if (removed_count_ <= slots_.size() / 2) return;
    const auto is_gone = [](const Slot* slot) {
        return !slot->second.exists && !slot->second.is_on_disk;
    };
    std::erase_if(unsaved_, is_gone);
    for (auto& [name, space] : spaces_) {
        std::erase_if(space.unsorted, is_gone);
        std::erase_if(space.sorted, [&](const auto& one) { return is_gone(one.second); });
    }
    slots_.remove_if([&](const Slot* slot) {
        if (is_gone(slot)) memory_bytes_ -= bytes_of(*slot);
        return is_gone(slot);
    });
    removed_count_ = 0;
}

void State::evict() {
    ASSERT(changes_.empty() && unsaved_.empty(), "only saved state is evicted");
    is_complete_ = is_complete_ && slots_.size() == 0;
    spaces_.clear();
    slots_ = {};
    changes_.shrink_to_fit();
    unsaved_.shrink_to_fit();
    removed_count_ = memory_bytes_ = 0;
}

}  // namespace pabal::streams
