// Converts the report of an application to the dicts that pabal.streams._reports describes. They
// name topics and steps, so that instances of other versions of the program can read them.
#pragma once

#include <pybind11/pybind11.h>

#include "application/report.h"
#include "streams/plan.h"

namespace pabal::bindings {

const char* state_name(application::State state);
pybind11::dict report_object(const streams::Plan& plan, const application::Report& report);

}  // namespace pabal::bindings
