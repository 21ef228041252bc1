// The hash table of a `State`. It has open addressing, so that the lookups of a batch can load
// their memory ahead of time. Slots keep their addresses.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pabal::streams {

template <class Entry>
class SlotTable {
public:
    using Slot = std::pair<const std::string, Entry>;

    static std::size_t hash(std::string_view key) { return std::hash<std::string_view>()(key); }
    std::size_t size() const { return size_; }

    // Returns null if the key has no slot.
    Slot* find(std::string_view key, std::size_t hashed) const {
        for (std::size_t index = hashed; const auto& slot = at(index).slot; ++index) {
            if (at(index).hashed == hashed && slot->first == key) return slot.get();
        }
        return nullptr;
    }

    // The key must have no slot.
    Slot* add(std::string_view key, std::size_t hashed) {
        if (2 * ++size_ > buckets_.size()) rebuild(2 * buckets_.size());
        return place({hashed, std::make_unique<Slot>(key, Entry())});
    }

    template <class Predicate>
    void remove_if(Predicate is_removed) {
        for (Bucket& bucket : buckets_) {
            if (!bucket.slot || !is_removed(bucket.slot.get())) continue;
            bucket.slot.reset();
            --size_;
        }
        std::size_t count = fewest_buckets;
        while (count < 4 * size_ && count < buckets_.size()) count *= 2;
        rebuild(count);
    }

    // Start to load what `find` will read. Each of them reads what the one before has loaded.
    void prefetch_bucket(std::size_t hashed) const { __builtin_prefetch(&at(hashed)); }
    void prefetch_slot(std::size_t hashed) const { __builtin_prefetch(at(hashed).slot.get()); }
    void prefetch_key(std::size_t hashed) const {
        if (const auto& slot = at(hashed).slot) __builtin_prefetch(slot->first.data());
    }

private:
    struct Bucket {
        std::size_t hashed = 0;
        std::unique_ptr<Slot> slot;
    };
    static constexpr std::size_t fewest_buckets = 16;

    const Bucket& at(std::size_t index) const { return buckets_[index & (buckets_.size() - 1)]; }

    Slot* place(Bucket bucket) {
        std::size_t index = bucket.hashed;
        while (at(index).slot) ++index;
        return (buckets_[index & (buckets_.size() - 1)] = std::move(bucket)).slot.get();
    }

    void rebuild(std::size_t count) {
        for (Bucket& bucket : std::exchange(buckets_, std::vector<Bucket>(count))) {
            if (bucket.slot) place(std::move(bucket));
        }
    }

    std::vector<Bucket> buckets_ = std::vector<Bucket>(fewest_buckets);  // A power of two.
    std::size_t size_ = 0;
};

}  // namespace pabal::streams
