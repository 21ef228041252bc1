// The memory for the texts of one batch. Columns hold views, which point into fetched records or
// into an arena, so filtering and joining rows copies no text. Owned by the code that drives the
// batch, which clears the arena when no column is in use any more.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

namespace pabal::columns {

class Arena {
public:
    // Returns uninitialised memory, never null. The caller must have limited `size`.
    char* allocate(std::size_t size);
    // Returns a copy whose data is never null.
    std::string_view copy(std::string_view text);
    // Invalidates all memory that was handed out, and keeps a little of it for reuse.
    void clear();

private:
    std::vector<std::unique_ptr<char[]>> blocks_;
    char* free_ = nullptr;
    std::size_t free_bytes_ = 0;
};

}  // namespace pabal::columns
