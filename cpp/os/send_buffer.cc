#include "os/send_buffer.h"

#include <utility>

#include "os/disk.h"

namespace pabal::os {

MutableByteView SendBuffer::take() {
    forget();
    if (memory_.size() == 0) memory_ = Buffer(size_bytes);
    return memory_.view();
}

std::uint8_t* SendBuffer::load(FileRange range, std::size_t position) {
    if (position + range.length > size_bytes) return nullptr;
    const File& file = file_of(range);
    const std::uint64_t write_count = file.write_count();
    if (position == 0 && range == first_range_ && write_count == write_count_)
        return memory_.data();
    const MutableByteView copy = take().subspan(position, range.length);
    if (!file.read_if_in_memory(range.position, copy)) return nullptr;
    if (position == 0) {
        first_range_ = std::move(range);
        write_count_ = write_count;
    }
    return copy.data();
}

}  // namespace pabal::os
