// `_core.RecordUnwrapper`, which rewrites fetched records of Kafka Connect and Debezium as change
// records, and `_core.replace_records`, with which Python rewrites others. Offsets and timestamps
// stay. Python is asked once about each schema; see python/pabal/_rows/unwrapping.py.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

void bind_record_unwrapper(pybind11::module_& module);

}  // namespace pabal::bindings
