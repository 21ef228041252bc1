// Reads regular files of CSV and of JSON lines without a Python object for each cell.
#include <pybind11/stl.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "bindings/bind.h"
#include "columns/csv_block.h"
#include "columns/json_lines.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// One field of the output: the index of its column, the JSON text that precedes its value, the form
// of the cells that C++ converts itself, and a Python function that converts all other cells.
using CsvField = std::tuple<std::size_t, std::string, columns::CellForm, py::function>;

py::list csv_as_json(const columns::CsvBlock& block, const std::vector<CsvField>& fields,
                     std::string_view suffix) {
    std::vector<std::unordered_map<std::string_view, std::string>> converted(fields.size());
    py::list rows;
    std::string json;
    for (std::size_t row = 0, count = block.row_count(); row < count; ++row) {
        json.clear();
        for (std::size_t field = 0; field < fields.size(); ++field) {
            const auto& [column, prefix, form, convert] = fields[field];
            json += prefix;
            if (block.append_json(row, column, form, &json)) continue;
            const std::string_view cell = block.cell(row, column).value_or("");
            std::string& value = converted[field][cell];
            if (value.empty()) value = convert(cell).cast<std::string>();
            json += value;
        }
        rows.append(py::bytes(json += suffix));
    }
    return rows;
}

py::list csv_column(const columns::CsvBlock& block, std::size_t column) {
    py::list cells;
    for (std::size_t row = 0, count = block.row_count(); row < count; ++row)
        cells.append(block.cell(row, column));
    return cells;
}

// Returns the objects in lines, and none for a blank one. Returns nothing if it refuses a line.
std::optional<py::list> json_objects(std::string_view lines, std::vector<std::string> required) {
    columns::JsonCompactor compactor(std::move(required));
    py::list objects;
    while (!lines.empty()) {
        const std::size_t size = std::min(lines.find('\n'), lines.size() - 1) + 1;
        std::string_view line = lines.substr(0, size);
        lines.remove_prefix(size);
        while (line.ends_with('\n') || line.ends_with('\r')) line.remove_suffix(1);
        const auto object = compactor.compact(line);
        if (!object || line.find('\r') != line.npos) return std::nullopt;  // That ends a line too.
        if (!object->empty()) objects.append(py::bytes(*object));
    }
    return objects;
}

bool is_text_or_integer(std::string_view json) {
    const auto is_digit = [](char c) { return c == '-' || (c >= '0' && c <= '9'); };
    return json.starts_with('"') || std::ranges::all_of(json, is_digit);
}

// Returns compact objects with only these members, which all must have. With `as_keys`, it returns
// their `key_bytes` instead, or nothing unless they are texts and integers, or a single null.
std::optional<py::list> json_members(const py::list& objects,
                                     const std::vector<std::string>& labels, bool as_keys) {
    const bool is_bare = as_keys && labels.size() == 1;
    columns::Arena arena;
    py::list results;
    std::string json;
    for (const py::handle object : objects) {
        const auto bytes = py::reinterpret_borrow<py::bytes>(object);
        const std::string_view text(bytes);
        std::string_view value;
        json.clear();
        for (const std::string& label : labels) {
            value = columns::member_text(text, label).value_or("");
            if (value.empty()) throw py::key_error(label);
            const bool is_null_key = is_bare && value == "null";
            if (as_keys && !is_null_key && !is_text_or_integer(value)) return std::nullopt;
            if (!is_bare) json.append(1, json.empty() ? '{' : ',').append(label).append(value);
        }
        if (!is_bare) {
            results.append(py::bytes(json += '}'));
        } else if (value.starts_with('"')) {
            const std::string_view content = value.substr(1, value.size() - 2);
            const bool has_escapes = content.find('\\') != content.npos;
            results.append(py::bytes(columns::JsonString{content, has_escapes}.text(&arena)));
        } else {
            results.append(value == "null" ? py::object(py::none()) : py::bytes(value));
        }
    }
    return results;
}

}  // namespace

void bind_csv(py::module_& module) {
    using columns::CellForm;
    using columns::CsvBlock;
    py::enum_<CellForm>(module, "CellForm")
        .value("NONE", CellForm::none)
        .value("TEXT", CellForm::text)
        .value("INTEGER", CellForm::integer)
        .value("REAL", CellForm::real)
        .value("DATE", CellForm::date)
        .value("TIMESTAMP", CellForm::timestamp)
        .value("TIMESTAMPTZ", CellForm::timestamptz);
    py::class_<columns::CellRanges>(module, "CellRanges").def(py::init<>());
    py::class_<CsvBlock>(module, "CsvBlock")
        .def_static("split",
                    [](std::string_view text, char delimiter, std::size_t width, bool quotes_all,
                       std::vector<std::string> null_values) {
                        return CsvBlock::split(
                            text, {delimiter, width, quotes_all, std::move(null_values)});
                    })
        .def("cell", &CsvBlock::cell)
        .def("column", &csv_column)
        .def("samples", &CsvBlock::samples)
        .def("labels", &CsvBlock::labels)
        .def("rows_with", &CsvBlock::rows_with)
        .def("json", &csv_as_json);
    module.def("json_objects", &json_objects);
    module.def("json_members", &json_members);
}

}  // namespace pabal::bindings
