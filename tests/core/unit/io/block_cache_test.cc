#include "io/block_cache.h"

#include <gtest/gtest.h>

#include <cstring>
#include <thread>
#include <vector>

#include "io/task.h"

namespace pabal::io {
namespace {

TEST(BlockCache, a_block_of_a_thread_without_a_cache_serves_any_size_of_its_step) {
    BlockCache cache;
    void* block = nullptr;
    std::thread([&block] { block = BlockCache::take(65); }).join();
    BlockCache::give_back(block, 65);
    EXPECT_EQ(cache.kept_bytes(), 128u);
    EXPECT_EQ(BlockCache::take(128), block);
    std::memset(block, 0, 128);
    std::thread([block] { BlockCache::give_back(block, 128); }).join();
    EXPECT_EQ(cache.kept_bytes(), 0u);
}

TEST(BlockCache, a_burst_leaves_a_bounded_amount_and_no_large_blocks) {
    BlockCache cache;
    for (const std::size_t size : {BlockCache::largest_bytes, BlockCache::largest_bytes + 1}) {
        std::vector<void*> blocks(1000);
        for (void*& block : blocks) block = BlockCache::take(size);
        for (void* block : blocks) BlockCache::give_back(block, size);
        EXPECT_EQ(cache.kept_bytes(), BlockCache::most_kept_bytes);
    }
}

Task<void> note_kept_bytes(const BlockCache* cache, std::size_t* kept_bytes) {
    *kept_bytes = cache->kept_bytes();
    co_return;
}

TEST(BlockCache, a_coroutine_reuses_the_memory_of_the_previous_one) {
    BlockCache cache;
    std::size_t kept_while_running = 0;
    detach(note_kept_bytes(&cache, &kept_while_running));
    const std::size_t kept = cache.kept_bytes();
    EXPECT_GT(kept, 0u);
    detach(note_kept_bytes(&cache, &kept_while_running));
    EXPECT_EQ(kept_while_running, 0u);
    EXPECT_EQ(cache.kept_bytes(), kept);
}

}  // namespace
}  // namespace pabal::io
