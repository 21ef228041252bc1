// `_core.RecordExamples`, which picks the first records of each kind, so that Python can learn
// about all records from a few. Records are of one kind if the same headers and schema describe
// them, their keys have the same `binary_mark`, and either all or none have a value.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

void bind_record_examples(pybind11::module_& module);

}  // namespace pabal::bindings
