// `_core.ProtobufReader` turns the messages of one type into Python's values, or an Arrow array of
// them into JSON. It needs the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <string>
#include <string_view>
#include <vector>

#include "columns/protobuf_values.h"

namespace pabal::bindings {

class ProtobufReader {
public:
    // With `lists_entries`, a map becomes a list of its entries instead of a dict.
    ProtobufReader(pybind11::handle root, const pybind11::list& messages, bool lists_entries);

    // Returns null, and sets `error`, if the data is invalid.
    pybind11::object object(std::string_view data, std::string* error) const;
    // See `array_as_json`. It also leaves out the first value in which a field has nanoseconds,
    // because that changes the type of a column.
    pybind11::tuple json_array(const pybind11::object& values, std::size_t id_bytes) const;

private:
    using Field = columns::ProtobufMember;
    using Value = columns::ProtobufValue;

    pybind11::object of_field(const Field& field, const Value& value) const;
    pybind11::object of_item(const Field& field, const Value& value) const;

    columns::ProtobufSchema schema_;
    std::vector<std::vector<pybind11::object>> names_;  // Of each message's fields.
    std::vector<pybind11::dict> blank_rows_;  // For each message. A copy needs no resizing.
    bool lists_entries_;
};

}  // namespace pabal::bindings
