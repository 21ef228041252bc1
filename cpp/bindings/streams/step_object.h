// Reads a `Step` of pabal.streams._building.steps: its kind, and options with the names of the
// fields in streams/program.h. Durations are microseconds.
#pragma once

#include <pybind11/pybind11.h>

#include <string_view>

#include "streams/program.h"

namespace pabal::bindings {

// Returns the step without its inputs. Throws Python's exceptions.
streams::Step step_from(pybind11::handle step);

// Returns the name by which Python knows the action, e.g. "join_table".
std::string_view kind_of(const streams::Action& action);

}  // namespace pabal::bindings
