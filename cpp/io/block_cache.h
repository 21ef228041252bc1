// Keeps the memory of a shard's finished coroutines and requests for the next ones. The C library
// has such a cache too, but only for seven blocks of each size, and for none above 1 KiB. The cache
// serves the thread that created it. Other threads use the heap, and any thread may free any block.
#pragma once

#include <array>
#include <cstddef>

namespace pabal::io {

class BlockCache {
public:
    static constexpr std::size_t step_bytes = 64;  // Sizes are rounded up to its multiples.
    static constexpr std::size_t largest_bytes = 4096;
    static constexpr std::size_t most_kept_bytes = 64 << 10;  // Of each size.

    BlockCache();
    ~BlockCache();
    BlockCache(const BlockCache&) = delete;
    BlockCache& operator=(const BlockCache&) = delete;

    static void* take(std::size_t size_bytes);
    static void give_back(void* block, std::size_t size_bytes);

    [[nodiscard]] std::size_t kept_bytes() const;

private:
    struct Block {
        Block* next;
    };
    struct FreeList {
        void push(void* block, std::size_t size_bytes);
        void* pop(std::size_t size_bytes);

        Block* first = nullptr;
        std::size_t kept_bytes = 0;
    };
    // Returns null if this thread keeps no blocks of the size.
    static FreeList* list_for(std::size_t size_bytes);

    std::array<FreeList, largest_bytes / step_bytes + 1> lists_;
};

// A base class whose objects take their memory from the thread's BlockCache.
struct InCachedBlock {
    static void* operator new(std::size_t size_bytes);
    static void operator delete(void* block, std::size_t size_bytes);
};

}  // namespace pabal::io
