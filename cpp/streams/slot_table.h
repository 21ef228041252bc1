// The keys and values that a `State` has in memory. They are packed into a log of chunks, oldest
// first, and found through a hash table with open addressing. Memory is freed by sweeping the
// oldest chunks: the slots that stay move to the end of the log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "streams/prefetch.h"

namespace pabal::streams {

// A key, which need not exist. Its bytes and the room for its value follow it in memory.
class Slot {
public:
    std::string_view key() const { return {bytes(), key_bytes_}; }
    bool exists() const { return exists_; }
    // Valid until the slot is changed. Empty unless the key exists.
    std::string_view value() const {
        return is_outside_ ? *outside() : std::string_view(bytes() + key_bytes_, value_bytes_);
    }

    // Starts to load the slot, and as much of its key and value as most have.
    void prefetch() const {
        prefetch_memory(this);
        prefetch_memory(bytes() + 52);
    }

    // A mark for the step that owns the state. Returns what it was before.
    bool mark(bool is_marked) {
        const bool was_marked = is_marked_;
        is_marked_ = is_marked;
        return was_marked;
    }

private:
    friend class SlotTable;
    friend class State;

    const char* bytes() const { return reinterpret_cast<const char*>(this) + sizeof(Slot); }
    char* room() { return reinterpret_cast<char*>(this) + sizeof(Slot) + key_bytes_; }
    std::size_t size() const { return sizeof(Slot) + key_bytes_ + room_bytes_; }
    std::string* outside() const;

    std::uint32_t key_bytes_ = 0;
    std::uint16_t value_bytes_ = 0;
    std::uint16_t room_bytes_ = 0;
    bool exists_ : 1 = false;
    bool is_outside_ : 1 = false;  // The value has outgrown the room, which points to it.
    bool is_swept_ : 1 = false;    // The room points to the slot's new place, or is null.
    bool is_marked_ : 1 = false;
    bool is_used_ : 1 = false;     // Since it was added or last swept.
    bool is_changed_ : 1 = false;  // Since the last commit.
    bool is_unsaved_ : 1 = false;
    bool is_committed_ : 1 = false;  // The key existed at the last commit.
    bool is_on_disk_ : 1 = false;
    bool is_copied_ : 1 = false;  // Unchanged since it came from `EvictedValues`.
};

class SlotTable {
public:
    SlotTable() = default;
    SlotTable(const SlotTable&) = delete;
    SlotTable& operator=(const SlotTable&) = delete;
    ~SlotTable();

    static std::uint64_t hash(std::string_view key) { return std::hash<std::string_view>()(key); }
    std::size_t size() const { return size_; }
    std::size_t memory_bytes() const;
    std::size_t log_bytes() const { return log_bytes_; }

    // Returns null if the key has no slot.
    Slot* find(std::string_view key, std::uint64_t hashed) const {
        const std::uint32_t tag = tag_of(hashed);
        for (std::size_t at = home_of(tag); tags_[at] != 0; at = after(at)) {
            if (tags_[at] == tag && slots_[at]->key() == key) return slots_[at];
        }
        return nullptr;
    }
    // Start to load what `find` will read. The second reads what the first has loaded.
    void prefetch_bucket(std::uint64_t hashed) const {
        prefetch_memory(&tags_[home_of(tag_of(hashed))]);
        prefetch_memory(&slots_[home_of(tag_of(hashed))]);
    }
    void prefetch_slot(std::uint64_t hashed) const;

    // The key must have no slot. `value_bytes` is the size that its value is expected to get.
    Slot* add(std::string_view key, std::uint64_t hashed, std::size_t value_bytes);
    void set_value(Slot* slot, std::string_view value);
    void clear_value(Slot* slot);
    void for_each(const std::function<void(Slot*)>& visit) const;

    // Frees the oldest chunks, of at least `bytes`. Their slots move if `stays` returns true for
    // them, and are dropped otherwise. Then `follow` has to pass every list of slots to
    // `update`.
    using Stays = std::function<bool(Slot*, std::uint64_t hashed)>;
    void sweep(std::size_t bytes, const Stays& stays, const std::function<void()>& follow);
    // Removes the slots that were dropped, and replaces those that have moved.
    static void update(std::vector<Slot*>* slots);

private:
    struct Chunk {
        std::vector<std::byte> bytes;
        std::size_t used_bytes = 0;

        void for_each(const std::function<void(Slot*)>& visit) const;
    };
    static constexpr std::size_t fewest_buckets = 8;

    // Zero stands for an empty bucket.
    static std::uint32_t tag_of(std::uint64_t hashed) {
        return static_cast<std::uint32_t>(hashed) | 1U << 31U;
    }
    std::size_t home_of(std::uint32_t tag) const { return tag & (tags_.size() - 1); }
    std::size_t after(std::size_t bucket) const { return (bucket + 1) & (tags_.size() - 1); }

    Slot* append(std::string_view key, std::size_t value_bytes);
    Slot* moved(Slot* slot);
    void replace(std::span<const std::pair<std::uint64_t, Slot*>> swept);
    void empty_bucket(std::size_t bucket);
    void place(std::uint32_t tag, Slot* slot);
    void rebuild(std::size_t bucket_count);

    std::deque<Chunk> log_;
    std::size_t log_bytes_ = 0;
    std::size_t outside_bytes_ = 0;
    // By bucket, of which there is a power of two. A search for a new key reads only the tags.
    std::vector<std::uint32_t> tags_ = std::vector<std::uint32_t>(fewest_buckets);
    std::vector<Slot*> slots_ = std::vector<Slot*>(fewest_buckets);
    std::size_t size_ = 0;
};

}  // namespace pabal::streams
