#include "streams/slot_table.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <new>
#include <utility>

namespace pabal::streams {
namespace {

constexpr std::size_t smallest_chunk_bytes = 256;
// The allocator reuses blocks of this size, but returns larger ones to the system.
constexpr std::size_t largest_chunk_bytes = 64 << 10;
constexpr std::size_t largest_room_bytes = 4 << 10;
// What the allocator takes for a value outside of its slot, besides the bytes.
constexpr std::size_t outside_overhead_bytes = 64;

template <class T>
T* pointer_at(const char* room) {
    void* pointer = nullptr;
    std::memcpy(static_cast<void*>(&pointer), room, sizeof pointer);
    return static_cast<T*>(pointer);
}

void set_pointer(char* room, const void* pointer) {
    std::memcpy(room, static_cast<const void*>(&pointer), sizeof pointer);
}

}  // namespace

std::string* Slot::outside() const {
    return pointer_at<std::string>(bytes() + key_bytes_);
}

SlotTable::~SlotTable() {
    if (outside_bytes_ > 0) for_each([this](Slot* slot) { clear_value(slot); });
}

std::size_t SlotTable::memory_bytes() const {
    return log_bytes_ + outside_bytes_ + tags_.size() * (sizeof(std::uint32_t) + sizeof(void*));
}

void SlotTable::prefetch_slot(std::uint64_t hashed) const {
    const std::uint32_t tag = tag_of(hashed);
    std::size_t at = home_of(tag);
    while (tags_[at] != 0 && tags_[at] != tag) at = after(at);
    if (tags_[at] != 0) slots_[at]->prefetch();
}

Slot* SlotTable::add(std::string_view key, std::uint64_t hashed, std::size_t value_bytes) {
    if (5 * ++size_ > 4 * tags_.size()) rebuild(2 * tags_.size());
    Slot* added = append(key, value_bytes > largest_room_bytes ? 0 : value_bytes);
    place(tag_of(hashed), added);
    return added;
}

Slot* SlotTable::append(std::string_view key, std::size_t value_bytes) {
    const std::size_t least = sizeof(Slot) + key.size() + std::max(value_bytes, sizeof(void*));
    const std::size_t size = (least + alignof(Slot) - 1) / alignof(Slot) * alignof(Slot);
    if (log_.empty() || log_.back().used_bytes + size > log_.back().bytes.size()) {
        const std::size_t usual =
            std::clamp(log_bytes_ / 4, smallest_chunk_bytes, largest_chunk_bytes);
        log_.push_back({std::vector<std::byte>(std::max(size, usual))});
        log_bytes_ += log_.back().bytes.size();
    }
    Chunk& chunk = log_.back();
    auto* slot = new (&chunk.bytes[chunk.used_bytes]) Slot();
    chunk.used_bytes += size;
    slot->key_bytes_ = static_cast<std::uint32_t>(key.size());
    slot->room_bytes_ = static_cast<std::uint16_t>(size - sizeof(Slot) - key.size());
    std::ranges::copy(key, slot->room() - key.size());
    return slot;
}

void SlotTable::set_value(Slot* slot, std::string_view value) {
    slot->exists_ = true;
    if (!slot->is_outside_ && value.size() <= slot->room_bytes_) {
        if (!value.empty()) std::memmove(slot->room(), value.data(), value.size());
        slot->value_bytes_ = static_cast<std::uint16_t>(value.size());
    } else if (!slot->is_outside_) {
        set_pointer(slot->room(), new std::string(value));
        slot->is_outside_ = true;
        outside_bytes_ += outside_overhead_bytes + slot->outside()->capacity();
    } else {
        outside_bytes_ -= slot->outside()->capacity();
        outside_bytes_ += slot->outside()->assign(value).capacity();
    }
}

void SlotTable::clear_value(Slot* slot) {
    if (slot->is_outside_) {
        outside_bytes_ -= outside_overhead_bytes + slot->outside()->capacity();
        delete slot->outside();
    }
    slot->exists_ = slot->is_outside_ = false;
    slot->value_bytes_ = 0;
}

void SlotTable::Chunk::for_each(const std::function<void(Slot*)>& visit) const {
    for (std::size_t at = 0; at < used_bytes;) {
        auto* slot = std::launder(reinterpret_cast<Slot*>(const_cast<std::byte*>(&bytes[at])));
        at += slot->size();
        visit(slot);
    }
}

void SlotTable::for_each(const std::function<void(Slot*)>& visit) const {
    for (const Chunk& chunk : log_) chunk.for_each(visit);
}

void SlotTable::sweep(std::size_t bytes, const Stays& stays, const std::function<void()>& follow) {
    std::vector<Chunk> chunks;
    for (std::size_t taken = 0; taken < bytes && !log_.empty(); log_.pop_front())
        taken += chunks.emplace_back(std::move(log_.front())).bytes.size();
    for (const Chunk& chunk : chunks) log_bytes_ -= chunk.bytes.size();

    std::vector<std::pair<std::uint64_t, Slot*>> swept;
    for (const Chunk& chunk : chunks) {
        swept.clear();
        chunk.for_each([&](Slot* slot) {
            const std::uint64_t hashed = hash(slot->key());
            const Slot* successor = stays(slot, hashed) ? moved(slot) : nullptr;
            clear_value(slot);
            slot->is_swept_ = true;
            set_pointer(slot->room(), successor);
            swept.emplace_back(hashed, slot);
        });
        replace(swept);
    }
    follow();
    if (4 * size_ < tags_.size()) rebuild(std::max(std::bit_ceil(2 * size_), fewest_buckets));
}

// The copy has room for exactly its value, unless that is large and outside already.
Slot* SlotTable::moved(Slot* slot) {
    const std::string_view value = slot->value();
    const bool stays_outside = slot->is_outside_ && value.size() > largest_room_bytes;
    Slot* copy = append(slot->key(), stays_outside ? 0 : value.size());
    const std::uint16_t room_bytes = copy->room_bytes_;
    *copy = *slot;
    copy->room_bytes_ = room_bytes;
    if (stays_outside) {
        set_pointer(copy->room(), slot->outside());
        slot->is_outside_ = false;
    } else {
        copy->is_outside_ = false;
        if (slot->exists_) set_value(copy, value);
    }
    return copy;
}

void SlotTable::replace(std::span<const std::pair<std::uint64_t, Slot*>> swept) {
    constexpr std::size_t ahead = 16;
    for (std::size_t index = 0; index < swept.size(); ++index) {
        if (index + ahead < swept.size()) prefetch_bucket(swept[index + ahead].first);
        const auto [hashed, slot] = swept[index];
        std::size_t at = home_of(tag_of(hashed));
        while (slots_[at] != slot) at = after(at);
        slots_[at] = pointer_at<Slot>(slot->room());
        if (slots_[at] == nullptr) empty_bucket(at);
    }
}

void SlotTable::update(std::vector<Slot*>* slots) {
    constexpr std::size_t ahead = 16;
    for (std::size_t index = 0; index < slots->size(); ++index) {
        if (index + ahead < slots->size()) prefetch_memory((*slots)[index + ahead]);
        Slot*& slot = (*slots)[index];
        if (slot->is_swept_) slot = pointer_at<Slot>(slot->room());
    }
    std::erase(*slots, nullptr);
}

// Moves later slots back, so that no search ends early at the gap.
void SlotTable::empty_bucket(std::size_t bucket) {
    const std::size_t mask = tags_.size() - 1;
    for (std::size_t at = after(bucket); tags_[at] != 0; at = after(at)) {
        if (((at - home_of(tags_[at])) & mask) < ((at - bucket) & mask)) continue;
        tags_[bucket] = tags_[at];
        slots_[bucket] = slots_[at];
        bucket = at;
    }
    tags_[bucket] = 0;
    slots_[bucket] = nullptr;
    --size_;
}

void SlotTable::place(std::uint32_t tag, Slot* slot) {
    std::size_t at = home_of(tag);
    while (tags_[at] != 0) at = after(at);
    tags_[at] = tag;
    slots_[at] = slot;
}

void SlotTable::rebuild(std::size_t bucket_count) {
    const auto tags = std::exchange(tags_, std::vector<std::uint32_t>(bucket_count));
    const auto slots = std::exchange(slots_, std::vector<Slot*>(bucket_count));
    for (std::size_t at = 0; at < tags.size(); ++at) {
        if (tags[at] != 0) place(tags[at], slots[at]);
    }
}

}  // namespace pabal::streams
