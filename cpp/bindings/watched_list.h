// A list that knows how far loops over it have come. It is the base of Python's `PolledRecords`,
// and native because a loop over each poll's list would otherwise cost more than the poll. It
// calls the subclass only about unusual loops, such as those that end early.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

// Returns true if a loop over this `WatchedList` may have ended with an exception.
bool may_have_failed(pybind11::handle list);

void bind_watched_list(pybind11::module_& module);

}  // namespace pabal::bindings
