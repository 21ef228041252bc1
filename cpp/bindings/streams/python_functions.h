// The user's Python functions as the engine calls them. Each call takes the interpreter lock once,
// on any thread. The engine may also free the functions on any thread.
#pragma once

#include <pybind11/pybind11.h>

#include <memory>

#include "streams/function.h"

namespace pabal::bindings {

// Takes a `Call` of pabal.streams._functions.stateless.
std::shared_ptr<streams::Function> function_from(pybind11::handle call);
// Takes a `KeyedCall` of pabal.streams._functions.keyed.
std::shared_ptr<streams::KeyedFunction> keyed_function_from(pybind11::handle call);

// Throws the exception, such as KeyboardInterrupt, with which a function has stopped a task on this
// thread, if there is one. Call it with the interpreter lock, after running tasks on a thread of
// Python's.
void raise_interruption();

}  // namespace pabal::bindings
