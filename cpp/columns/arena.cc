#include "columns/arena.h"

#include <cstring>

namespace pabal::columns {
namespace {

constexpr std::size_t arena_block_bytes = 64 << 10;

}  // namespace

char* Arena::allocate(std::size_t size) {
    if (free_ == nullptr || (size > free_bytes_ && size <= arena_block_bytes / 4)) {
        free_ = blocks_.emplace_back(new char[arena_block_bytes]).get();
        free_bytes_ = arena_block_bytes;
    }
    if (size > free_bytes_) return blocks_.emplace_back(new char[size]).get();
    free_bytes_ -= size;
    free_ += size;
    return free_ - size;
}

std::string_view Arena::copy(std::string_view text) {
    char* to = allocate(text.size());
    if (!text.empty()) std::memcpy(to, text.data(), text.size());
    return {to, text.size()};
}

void Arena::clear() {
    if (blocks_.empty()) return;
    blocks_.resize(1);  // The first block always has the usual size.
    free_ = blocks_.front().get();
    free_bytes_ = arena_block_bytes;
}

}  // namespace pabal::columns
