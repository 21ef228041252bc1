// Tells an exception from a `break`. Python drops a loop's iterator in both cases, and in the first
// the exception is still set. Python code cannot see that, because it is put aside for `__del__`
// and for the end of a generator.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

// For destructors: calls `receiver.method(error)`, with the type of the exception that is set, or
// None. The exception stays set.
void report_loop_end(PyObject* receiver, const char* method);

// Adds `LoopEnd(callback)`, which reports to the callback when it is freed.
void bind_loop_end(pybind11::module_& module);

}  // namespace pabal::bindings
