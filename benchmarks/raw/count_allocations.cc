// A library to preload. It counts the calls of malloc and calloc, and so of `new`, in the first
// eight bytes of the file that ALLOCATION_COUNT names.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>

extern "C" void* __libc_malloc(std::size_t size);
extern "C" void* __libc_calloc(std::size_t items, std::size_t size);

namespace {

using Count = std::atomic<std::uint64_t>;

Count* mapped_count() {
    const int file = open(std::getenv("ALLOCATION_COUNT"), O_RDWR);
    void* memory = mmap(nullptr, sizeof(Count), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (memory == MAP_FAILED) std::abort();
    close(file);
    return static_cast<Count*>(memory);
}

Count* count = mapped_count();  // Null while other libraries start.

}  // namespace

extern "C" void* malloc(std::size_t size) noexcept {
    if (count) ++*count;
    return __libc_malloc(size);
}

extern "C" void* calloc(std::size_t items, std::size_t size) noexcept {
    if (count) ++*count;
    return __libc_calloc(items, size);
}
