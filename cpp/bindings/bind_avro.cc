// `_core.AvroJson`, which turns one Avro value into JSON, or an Arrow array of them.
#include <pybind11/stl.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bindings/bind.h"
#include "bindings/json_array.h"
#include "columns/avro_json.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// In the order of `AvroKind`.
constexpr auto avro_kind_names = std::to_array<std::string_view>(
    {"null",        "boolean",     "integer", "float32", "float64", "text", "bytes",
     "decimal",     "big_decimal", "uuid",    "period",  "date",    "time", "timestamp",
     "timestamptz", "symbol",      "choice",  "record",  "array",   "map",  "entries"});

columns::AvroJson avro_json_from(const py::list& nodes) {
    columns::AvroJson avro;
    for (const py::handle node : nodes) {
        const auto name = node.attr("kind").cast<std::string>();
        const auto kind = std::ranges::find(avro_kind_names, name) - avro_kind_names.begin();
        if (kind == std::ssize(avro_kind_names)) throw py::value_error("unknown node " + name);
        avro.nodes.push_back({static_cast<columns::AvroKind>(kind),
                              node.attr("children").cast<std::vector<std::size_t>>(),
                              node.attr("texts").cast<std::vector<std::string>>(),
                              node.attr("size").cast<std::int64_t>(),
                              node.attr("scale").cast<std::int64_t>()});
    }
    return avro;
}

py::bytes avro_value_as_json(const columns::AvroJson& avro, std::string_view value) {
    std::string json;
    if (const std::string error = avro.append(value, &json); !error.empty())
        throw py::value_error(error);
    return json;
}

py::tuple avro_array_as_json(const columns::AvroJson& avro, const py::object& values,
                             std::size_t id_bytes) {
    return array_as_json(values, id_bytes, std::bind_front(&columns::AvroJson::append, &avro));
}

}  // namespace

void bind_avro(py::module_& module) {
    py::class_<columns::AvroJson, std::shared_ptr<columns::AvroJson>>(module, "AvroJson")
        .def(py::init(&avro_json_from))
        .def("of_value", &avro_value_as_json)
        .def("of_array", &avro_array_as_json);
}

}  // namespace pabal::bindings
