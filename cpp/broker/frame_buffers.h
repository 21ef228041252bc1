// The buffers into which a shard's connections read frames. They are reused because new memory
// costs a page fault per page, which takes about as long as all other work on a large batch. Lives
// on the broker's shard.
#pragma once

#include <cstddef>
#include <vector>

#include "base/bytes.h"

namespace pabal::broker {

class FrameBuffers {
public:
    // The size of the read buffer. The connections use one in turn, because most reads are handled
    // completely before the next connection reads.
    static constexpr std::size_t read_bytes = 128 * 1024;
    // The limit on the unused memory that is kept.
    static constexpr std::size_t max_spare_bytes = 4 << 20;

    // Returns a buffer for a read, or for one long frame whose length the caller has reserved. It
    // has at least `length` bytes, and about twice as many at most.
    Buffer take(std::size_t length);
    // Keeps the memory of `whole` for later if it is a complete buffer and no other slice of it
    // exists.
    void give_back(Bytes whole);

    std::size_t spare_bytes() const { return spare_bytes_; }

private:
    std::vector<Buffer> spares_;  // Ordered by their last use, oldest first.
    std::size_t spare_bytes_ = 0;
};

}  // namespace pabal::broker
