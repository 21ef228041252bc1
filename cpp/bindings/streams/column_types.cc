#include "bindings/streams/column_types.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "bindings/released.h"
#include "columns/epoch_units.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// In the order of `columns::Kind`.
constexpr std::string_view kind_names[] = {"null",  "boolean", "integer",   "decimal",  "real",
                                           "date",  "time",    "timestamp", "duration", "text",
                                           "bytes", "json",    "list",      "structure"};
// In the order of `columns::Form`.
constexpr std::string_view form_names[] = {"usual", "int16", "int32",    "float32",
                                           "uuid",  "local", "document", "untyped"};

std::ptrdiff_t index_of(py::handle given, std::span<const std::string_view> names) {
    const auto name = given.cast<std::string>();
    const auto found = std::ranges::find(names, name);
    if (found == names.end()) throw py::value_error("unknown kind of column: " + name);
    return found - names.begin();
}

}  // namespace

columns::Type type_from(py::handle type) {
    columns::Type result{static_cast<columns::Kind>(index_of(type.attr("kind"), kind_names)),
                         schema_from(type.attr("fields")),
                         static_cast<columns::Form>(index_of(type.attr("form"), form_names)),
                         type.attr("precision").cast<int>(),
                         type.attr("scale").cast<int>(),
                         type.attr("zone").cast<std::string>()};
    if (result.kind == columns::Kind::list && result.fields.size() != 1) {
        throw py::value_error("the type of a list needs one field, for its items");
    }
    return result;
}

py::object type_object(const columns::Type& type) {
    return from_package("Type")(
        kind_names[static_cast<std::size_t>(type.kind)], schema_object(type.fields),
        form_names[static_cast<std::size_t>(type.form)], type.precision, type.scale, type.zone);
}

columns::Schema schema_from(py::handle schema) {
    columns::Schema fields;
    for (const py::handle field : schema) {
        fields.push_back({field.attr("name").cast<std::string>(), type_from(field.attr("type")),
                          field.attr("is_required").cast<bool>(), std::nullopt,
                          field.attr("choices").cast<std::vector<std::string>>()});
        if (const py::object json = field.attr("default_json"); !json.is_none()) {
            fields.back().default_json = json.cast<std::string>();
        }
    }
    return fields;
}

py::tuple schema_object(const columns::Schema& schema) {
    py::list fields;
    for (const columns::Field& field : schema) {
        const py::object json = field.default_json ? py::cast(*field.default_json) : py::none();
        fields.append(from_package("Field")(field.name, type_object(field.type),
                                                  field.is_required, json,
                                                  py::tuple(py::cast(field.choices))));
    }
    return py::tuple(fields);
}

columns::Format format_from(py::handle format) {
    const auto name = format.cast<std::string>();
    if (name == "json") return columns::Format::json;
    if (name == "plain") return columns::Format::plain;
    throw py::value_error("unknown format " + name + ": expected json or plain");
}

void bind_column_types(py::module_& module) {
    module.def("type_text", [](py::handle type) { return text(type_from(type)); });
    module.def("type_name", [](py::handle type) { return name_of(type_from(type)); });
    module.def("other_epoch_units", [] {
        py::dict units;
        for (const columns::EpochUnit& unit : columns::other_epoch_units)
            units[py::cast(unit.name)] = py::make_tuple(unit.begin, unit.end);
        return units;
    });
    module.def("type_named", [](std::string_view name) {
        const auto type = columns::type_named(name);
        return type ? type_object(*type) : py::none();
    });
    module.def("type_names", columns::type_names);
}

}  // namespace pabal::bindings
