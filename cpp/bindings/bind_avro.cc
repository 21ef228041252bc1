// `_core.AvroJson`, which turns one Avro value into JSON, or an Arrow array of them, and
// `_core.AvroObjects`.
#include <pybind11/stl.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bindings/avro_objects.h"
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

columns::AvroKind avro_kind_of(py::handle node) {
    const auto name = node.attr("kind").cast<std::string>();
    const auto kind = std::ranges::find(avro_kind_names, name) - avro_kind_names.begin();
    if (kind == std::ssize(avro_kind_names)) throw py::value_error("unknown node " + name);
    return static_cast<columns::AvroKind>(kind);
}

columns::AvroJson avro_json_from(const py::list& nodes) {
    columns::AvroJson avro;
    for (const py::handle node : nodes) {
        avro.nodes.push_back(
            {avro_kind_of(node), node.attr("children").cast<std::vector<std::size_t>>(),
             node.attr("texts").cast<std::vector<std::string>>(),
             node.attr("size").cast<std::int64_t>(), node.attr("scale").cast<std::int64_t>()});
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

AvroObjects avro_objects_from(const py::list& nodes, py::dict logical_readers) {
    std::vector<AvroObjects::Node> planned;
    for (const py::handle node : nodes) {
        planned.push_back({avro_kind_of(node),
                           node.attr("children").cast<std::vector<std::size_t>>(),
                           node.attr("names").cast<std::vector<py::object>>(),
                           node.attr("size").cast<std::int64_t>(), node.attr("logical_type"),
                           node.attr("schema")});
    }
    return {std::move(planned), std::move(logical_readers)};
}

py::object avro_value_as_object(const AvroObjects& avro, std::string_view value) {
    py::object object = avro.object(value);
    if (!object) throw py::value_error("the value is invalid or unusual");
    return object;
}

}  // namespace

void bind_avro(py::module_& module) {
    py::class_<columns::AvroJson, std::shared_ptr<columns::AvroJson>>(module, "AvroJson")
        .def(py::init(&avro_json_from))
        .def("of_value", &avro_value_as_json)
        .def("of_array", &avro_array_as_json);
    py::class_<AvroObjects, std::shared_ptr<AvroObjects>>(module, "AvroObjects")
        .def(py::init(&avro_objects_from))
        .def("of_value", &avro_value_as_object);
}

}  // namespace pabal::bindings
