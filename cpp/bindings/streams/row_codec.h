// `_core.RowCodec`, which converts the rows of a frame to the user's objects and back, as a
// `ValueType` of pabal._rows.value_types describes them. A value that cannot be converted is
// a failure of its row only.
#pragma once

#include <pybind11/pybind11.h>

namespace pabal::bindings {

void bind_row_codec(pybind11::module_& module);

}  // namespace pabal::bindings
