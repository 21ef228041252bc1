#include "io/block_cache.h"

#include <new>

#include "base/assert.h"
#include "base/exported.h"

// AddressSanitizer should still notice the use of a finished coroutine.
#if __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(block, size)
#define ASAN_UNPOISON_MEMORY_REGION(block, size)
#endif

namespace pabal::io {
namespace {

thread_local BlockCache* cache_of_thread = nullptr;

std::size_t rounded_up(std::size_t size_bytes) {
    constexpr std::size_t step = BlockCache::step_bytes;
    return (size_bytes + step - 1) / step * step;
}

}  // namespace

// The link stays readable, so that LeakSanitizer can follow it.
void BlockCache::FreeList::push(void* block, std::size_t size_bytes) {
    first = new (block) Block{first};
    kept_bytes += size_bytes;
    ASAN_POISON_MEMORY_REGION(first + 1, size_bytes - sizeof(Block));
}

void* BlockCache::FreeList::pop(std::size_t size_bytes) {
    Block* block = first;
    ASAN_UNPOISON_MEMORY_REGION(block, size_bytes);
    first = block->next;
    kept_bytes -= size_bytes;
    return block;
}

BlockCache::BlockCache() {
    ASSERT(!cache_of_thread, "a thread has one cache of blocks");
    cache_of_thread = this;
}

BlockCache::~BlockCache() {
    cache_of_thread = nullptr;
    for (std::size_t steps = 0; steps < lists_.size(); ++steps) {
        while (lists_[steps].first) ::operator delete(lists_[steps].pop(steps * step_bytes));
    }
}

BlockCache::FreeList* BlockCache::list_for(std::size_t size_bytes) {
    BlockCache* cache = cache_of_thread;
    return cache && size_bytes <= largest_bytes ? &cache->lists_[size_bytes / step_bytes] : nullptr;
}

void* BlockCache::take(std::size_t size_bytes) {
    size_bytes = rounded_up(size_bytes);
    FreeList* list = list_for(size_bytes);
    return list && list->first ? list->pop(size_bytes) : ::operator new(size_bytes);
}

void BlockCache::give_back(void* block, std::size_t size_bytes) {
    size_bytes = rounded_up(size_bytes);
    FreeList* list = list_for(size_bytes);
    if (list && list->kept_bytes + size_bytes <= most_kept_bytes) {
        list->push(block, size_bytes);
    } else {
        ::operator delete(block);
    }
}

std::size_t BlockCache::kept_bytes() const {
    std::size_t total = 0;
    for (const FreeList& list : lists_) total += list.kept_bytes;
    return total;
}

// The Python extension has coroutines too.
PABAL_EXPORTED void* InCachedBlock::operator new(std::size_t size_bytes) {
    return BlockCache::take(size_bytes);
}

PABAL_EXPORTED void InCachedBlock::operator delete(void* block, std::size_t size_bytes) {
    BlockCache::give_back(block, size_bytes);
}

}  // namespace pabal::io
