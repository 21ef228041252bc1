// A shard's memory for data on its way to a socket. The readers of a partition mostly get the same
// bytes one after the other, so it remembers the file range that it begins with.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/rope.h"

namespace pabal::os {

class SendBuffer {
public:
    static constexpr std::size_t size_bytes = 256 << 10;

    // Returns the memory for any content, which is valid until the next call.
    MutableByteView take();
    // Copies `range` to `position`, and returns the copy. Returns null if it does not fit, or is
    // not in the page cache.
    std::uint8_t* load(FileRange range, std::size_t position);
    // Called in each pass of the shard's loop, so that no deleted file stays open.
    void forget() { first_range_.file.reset(); }

private:
    Buffer memory_;  // Allocated when first needed.
    FileRange first_range_;
    std::uint64_t write_count_ = 0;  // Of its file, when it was read.
};

}  // namespace pabal::os
