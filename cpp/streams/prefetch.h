// Asks the processor for memory that will be read soon.
#pragma once

namespace pabal::streams {

inline void prefetch_memory(const void* address) {
    __builtin_prefetch(address);
    // Without a side effect, GCC removes the calls of a function that only prefetches.
    asm volatile("");
}

}  // namespace pabal::streams
