// A list that knows how far loops over it have come, and whether one has failed. It is the base of
// Python's `PolledRecords`, and native because a loop over each poll's list would otherwise cost
// more than the poll.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

// Returns true if a loop over this `WatchedList` has failed.
bool has_failed_loop(pybind11::handle list);

void bind_watched_list(pybind11::module_& module);

}  // namespace pabal::bindings
