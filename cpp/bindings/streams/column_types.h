// Converts the types of columns from and to the dataclasses of pabal._rows.column_types. All
// functions need the interpreter lock, and throw Python's exceptions.
#pragma once

#include <pybind11/pybind11.h>

#include "columns/formats.h"
#include "columns/type.h"

namespace pabal::bindings {

columns::Type type_from(pybind11::handle type);
pybind11::object type_object(const columns::Type& type);

// A schema is a tuple of fields.
columns::Schema schema_from(pybind11::handle schema);
pybind11::tuple schema_object(const columns::Schema& schema);

// Takes "json" or "plain".
columns::Format format_from(pybind11::handle format);

void bind_column_types(pybind11::module_& module);

}  // namespace pabal::bindings
