// Descriptors that the child of a fork closes at once. The child lacks the threads that use them,
// and its copies would keep ports, connections and locks alive after their owner has ended. Safe to
// use from any thread.
#pragma once

#include <functional>

namespace pabal::os {

// Calls `open` while no thread can fork. Both return a descriptor, or -1 with errno.
int open_private(const std::function<int()>& open);
// Closes a descriptor of `open_private`. Nothing else may close it.
void close_private(int descriptor);
// Visits these descriptors while no thread can fork, close one or reuse its number.
void for_each_private(const std::function<void(int descriptor)>& visit);

}  // namespace pabal::os
