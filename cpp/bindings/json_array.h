// Turns an Arrow array of values in a binary format into the buffers of an array of their JSON.
#pragma once

#include <pybind11/pybind11.h>

#include <string>
#include <string_view>

#include "bindings/arrow_export.h"
#include "bindings/arrow_stream.h"

namespace pabal::bindings {

// Returns the offsets, the data, and by their rows the reasons for the values that are written as
// null. Each value starts with `id_bytes` bytes that are skipped. `append` takes the rest and the
// JSON so far, and either adds to that or returns a reason.
template <class Append>
pybind11::tuple array_as_json(const pybind11::object& values, std::size_t id_bytes, Append append) {
    namespace py = pybind11;
    ArrowStream stream(values);
    if (std::string_view(stream.schema().format) != "Z" || !stream.next())
        throw py::type_error("expected one Arrow array of large_binary");
    const ArrowArray& array = stream.array();
    ColumnBuffer offsets;
    std::string json;
    py::dict reasons;
    push(offsets, std::int64_t{0});
    for (std::int64_t row = 0; row < array.length; ++row) {
        const ByteView bytes = between_offsets<std::int64_t>(array, array.offset + row);
        const std::string_view value(reinterpret_cast<const char*>(bytes.data()), bytes.size());
        if (const std::string reason = append(value.substr(id_bytes), &json); !reason.empty()) {
            reasons[py::int_(row)] = reason;
            json += "null";
        }
        push(offsets, static_cast<std::int64_t>(json.size()));
    }
    return py::make_tuple(py::bytes(reinterpret_cast<const char*>(offsets.data()), offsets.size()),
                          py::bytes(json), reasons);
}

}  // namespace pabal::bindings
