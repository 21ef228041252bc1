// Reads JSON into Python's objects, for rows and for the JSON deserializer. Like the encoder, it is
// only a shortcut. It refuses invalid JSON, and also NaN, infinities, half a surrogate pair and
// deep nesting; the caller then lets Python's parser decide. Needs the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <string_view>

namespace pabal::bindings {

// Returns null if it refuses the text. If there is an `exact_number`, it is called with the text of
// each real that a float would write with other digits.
pybind11::object decoded_json(std::string_view text, pybind11::handle exact_number = {});

// Returns true for a result of `_core.with_json_shortcut`, whose caller may try `decoded_json`
// first.
bool has_json_shortcut(pybind11::handle deserializer);

}  // namespace pabal::bindings
