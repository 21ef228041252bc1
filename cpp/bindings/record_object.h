// A consumed record as a Python object. It is small and points into the fetched batch; its bytes
// objects are created on demand. A record that Python builds or unpickles has a batch of its own.
#pragma once

#include <pybind11/pybind11.h>

#include <utility>
#include <vector>

#include "client/record_cursor.h"

namespace pabal::bindings {

void bind_record(pybind11::module_& module);

// Appends one object per record to `list`. Keys and values are deserialized if there is a
// deserializer, which is called with (bytes, topic, partition, offset). Throws.
struct Deserializers {
    pybind11::object key;
    pybind11::object value;
};
void append_records(const client::FetchedSlice& slice, const Deserializers& deserializers,
                    PyObject* list);
// Returns the object for the first record of a slice.
pybind11::object first_record(const client::FetchedSlice& slice,
                              const Deserializers& deserializers);
// Does the same, but the object takes the slice's batch over, which saves two atomic operations. If
// it throws, the slice is unchanged.
pybind11::object take_first_record(client::FetchedSlice* slice, const Deserializers& deserializers);
// Returns a function that takes a fetched record, and returns it with its key and value
// deserialized.
pybind11::object record_deserializer(const Deserializers& deserializers);

// Returns the content of a record object, which must outlive it. Raises TypeError for another one.
std::pair<const client::FetchedBatch*, client::RecordParts> record_parts(pybind11::handle record);

}  // namespace pabal::bindings
