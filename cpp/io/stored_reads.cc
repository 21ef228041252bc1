#include "io/stored_reads.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "io/disk.h"
#include "io/disk_error.h"

namespace pabal::io {
namespace {

// A page cache that lacks the same bytes after so many loads is too small, or does not tell what it
// has. The work then has to wait after all.
constexpr int most_loads = 8;
// The same for a scan, which misses other bytes each time. The largest segment takes about 50.
constexpr int most_loads_of_a_file = 128;
constexpr std::size_t load_step_bytes = 256 << 10;
// Between two misses of a scan lie the kernel's read-ahead, or the records of a batch.
constexpr std::uint64_t most_gap_bytes = 8 << 20;
constexpr std::size_t most_extra_bytes = 64 << 20;

thread_local CacheMisses* current_misses = nullptr;

IoResult<std::size_t> read_from_disk(const File& file, std::uint64_t position,
                                     MutableByteView into) {
    auto count = file.read(position, into);
    if (count.ok() || !means_bad_block(count.error())) return count;
    return unreadable(count.error().message);
}

IoStatus load_range(const File& file, std::uint64_t position, std::size_t size) {
    Buffer scratch(std::min(size, load_step_bytes));
    for (std::size_t done = 0; done < size; done += scratch.size()) {
        const MutableByteView into = scratch.view().first(std::min(scratch.size(), size - done));
        PABAL_TRY_ASSIGN(const std::size_t count, read_from_disk(file, position + done, into));
        if (count < into.size()) break;
    }
    return {};
}

}  // namespace

IoResult<std::size_t> read_stored(const File& file, std::uint64_t position, MutableByteView into) {
    if (current_misses != nullptr) return current_misses->read(file, position, into);
    return read_from_disk(file, position, into);
}

CacheMisses::Scope::Scope(CacheMisses* misses) : outer_(std::exchange(current_misses, misses)) {
    misses->miss_.reset();
}

CacheMisses::Scope::~Scope() {
    current_misses = outer_;
}

IoResult<std::size_t> CacheMisses::read(const File& file, std::uint64_t position,
                                        MutableByteView into) {
    if (file.read_if_in_memory(position, into)) return into.size();
    int load_count = 0;
    int file_load_count = 0;
    for (const Read& load : loads_) {
        if (load.path != file.path()) continue;
        ++file_load_count;
        if (load.position != position || load.size != into.size()) continue;
        PABAL_TRY(load.status);
        ++load_count;
    }
    if (load_count >= most_loads || file_load_count >= most_loads_of_a_file)
        return read_from_disk(file, position, into);
    if (!miss_) miss_ = Read{file.weak_from_this(), file.path(), position, into.size()};
    return IoError{EAGAIN, file.path() + " is not in the page cache"};
}

void CacheMisses::load() {
    if (!miss_) return;
    Read miss = *std::exchange(miss_, std::nullopt);
    // Each attempt begins anew, so a scan gets twice as much each time, to need few of them.
    if (!loads_.empty() && loads_.back().path == miss.path) {
        const Read& last = loads_.back();
        const std::size_t last_bytes = last.size + last.extra_bytes;
        if (miss.position > last.position &&
            miss.position <= last.position + last_bytes + most_gap_bytes)
            miss.extra_bytes = std::min(2 * last_bytes, most_extra_bytes);
    }
    if (const auto file = miss.file.lock()) {
        miss.status = load_range(*file, miss.position, miss.size);
        if (miss.status.ok()) (void)load_range(*file, miss.position + miss.size, miss.extra_bytes);
    }
    loads_.push_back(std::move(miss));
}

}  // namespace pabal::io
