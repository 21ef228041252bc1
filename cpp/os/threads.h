// Starts the threads of the core. They leave signals to the threads that run the program's code.
#pragma once

#include <pthread.h>

#include <functional>
#include <memory>
#include <string>

#include "base/exported.h"
#include "base/result.h"

namespace pabal::os {

// `name` has at most 15 bytes, the kernel's limit. The caller joins or detaches the thread.
IoResult<pthread_t> start_thread(const std::string& name, std::function<void()> main);

// Gives a thread of the core the signal mask of the program's thread that started it. The program's
// code needs that, because the processes and threads that it starts inherit the mask. The thread
// keeps it: each time that it unblocked a signal, it could take it from a main thread that sleeps.
PABAL_EXPORTED void adopt_program_signals();

// Destroys an object whose destructor the caller cannot wait for. If the system refuses a thread
// for that, the object stays until the process ends.
template <class T>
void destroy_in_background(std::unique_ptr<T> object) {
    auto thread = start_thread("pabal-cleanup", [left = object.release()] { delete left; });
    if (thread.ok()) pthread_detach(*thread);
}

}  // namespace pabal::os
