// The processor cores that this process may use.
#pragma once

#include <cstddef>

namespace pabal::os {

// Returns their number, within the process's affinity and the processor quota of its container.
std::size_t core_count();
// Keeps the calling thread on one of them, counted round-robin. Does nothing except on Linux.
void pin_thread(std::size_t number);
// Lets the calling thread use all of them, although a pinned thread has started it.
void unpin_thread();
// Lets threads run that wait for the caller's core. Linux would often make a woken shard wait for
// the next tick, which takes milliseconds.
void give_way();

}  // namespace pabal::os
