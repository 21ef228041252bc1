// `_core.Loop` and `_core.AsyncLoop`, the iterators of a consumer and of its reads. They make the
// steps of another iterator, and report each to a `LoopWatch`.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

void bind_watched_steps(pybind11::module_& module);

}  // namespace pabal::bindings
