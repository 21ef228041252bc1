#include "bindings/streams/expression_object.h"

#include <fmt/format.h>

#include "bindings/bind.h"
#include "bindings/streams/column_types.h"
#include "columns/time_zone.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Python shares subtrees, so a few lines can describe a tree that does not fit into memory.
constexpr std::size_t most_expression_nodes = 200'000;

// Returns where zoneinfo looks, in its order: conda's tzdata, the system's, and pip's. Their
// histories can differ. Asking zoneinfo would slow down every start.
std::vector<std::string> pythons_zone_directories() {
    const auto sys = py::module_::import("sys");
    const auto os = py::module_::import("os");
    const auto path_of = [&](py::handle path) {
        return os.attr("fsencode")(py::str(path)).cast<std::string>();
    };
    std::vector<std::string> directories{path_of(sys.attr("base_prefix")) + "/share/zoneinfo",
                                         "/usr/share/zoneinfo"};
    if (const py::object own = os.attr("getenv")("PYTHONTZPATH"); !own.is_none()) {
        directories.clear();
        for (const py::handle entry : own.attr("split")(":")) {
            if (py::len(entry) > 0) directories.push_back(path_of(entry));
        }
    }
    for (const py::handle entry : sys.attr("path")) {
        directories.push_back(path_of(entry) + "/tzdata/zoneinfo");
    }
    return directories;
}

columns::Expression::Value expression_value(py::handle value) {
    if (value.is_none()) return {};
    if (py::isinstance<py::bool_>(value)) return value.cast<bool>();
    if (py::isinstance<py::int_>(value)) return value.cast<std::int64_t>();
    if (py::isinstance<py::float_>(value)) return value.cast<double>();
    if (py::isinstance<py::bytes>(value)) return value.cast<std::string>();
    return std::string(py::reinterpret_borrow<py::str>(value));  // Raises for a lone surrogate.
}

columns::Expression read_expression(py::handle object, std::size_t depth, std::size_t* node_count) {
    if (depth > columns::most_expression_depth) {
        throw py::value_error(
            fmt::format("expression is nested more than {} levels deep; compute a part of it in an "
                        "earlier step",
                        columns::most_expression_depth));
    }
    if (++*node_count > most_expression_nodes) {
        throw py::value_error(
            fmt::format("expression has more than {} parts; compute a part of it in an earlier "
                        "step, or join a table instead of listing values",
                        most_expression_nodes));
    }
    columns::Expression expression;
    expression.function = object.attr("_function").cast<std::string>();
    expression.value = expression_value(object.attr("_value"));
    if (const py::object type = object.attr("_type"); !type.is_none())
        expression.type = type_from(type);
    for (const py::handle argument : py::tuple(object.attr("_arguments"))) {
        expression.arguments.push_back(read_expression(argument, depth + 1, node_count));
    }
    return expression;
}

}  // namespace

columns::Expression expression_from(py::handle object) {
    if (!py::hasattr(object, "_function")) {
        throw py::type_error(
            fmt::format("expected an expression such as col(\"amount\") > 0, not {}",
                        Py_TYPE(object.ptr())->tp_name));
    }
    std::size_t node_count = 0;
    return read_expression(object, 1, &node_count);
}

void bind_expressions(py::module_& module) {
    columns::TimeZone::also_search(pythons_zone_directories());
    module.def("expression_text",
               [](py::handle expression) { return columns::text(expression_from(expression)); });
}

}  // namespace pabal::bindings
