// Reads regular files of CSV and of JSON lines without a Python object for each cell.
#include <pybind11/stl.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "bindings/bind.h"
#include "bindings/released.h"
#include "columns/csv_block.h"
#include "columns/json_lines.h"
#include "columns/member_kinds.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// One field of the output: the index of its column, the JSON text that precedes its value, the form
// of the cells that C++ converts itself, and a Python function that converts all other cells.
using CsvField = std::tuple<std::size_t, std::string, columns::CellForm, py::function>;

py::list csv_as_json(const columns::CsvBlock& block, const std::vector<CsvField>& fields,
                     std::string_view suffix) {
    std::vector<std::unordered_map<std::string_view, std::string>> converted(fields.size());
    const std::size_t count = block.row_count();
    py::list rows(count);
    std::string json;
    std::size_t size = 0;
    const auto put = [&](std::string_view text, std::size_t more_room = 0) {
        if (json.size() < size + text.size() + more_room)
            json.resize(size + text.size() + more_room);
        size += text.copy(json.data() + size, text.size());
    };
    for (std::size_t row = 0; row < count; ++row, size = 0) {
        for (std::size_t field = 0; field < fields.size(); ++field) {
            const auto& [column, prefix, form, convert] = fields[field];
            put(prefix, block.most_json_bytes(row, column));
            if (const char* end = block.write_json(row, column, form, json.data() + size)) {
                size = static_cast<std::size_t>(end - json.data());
                continue;
            }
            const std::string_view cell = block.cell(row, column).value_or("");
            std::string& value = converted[field][cell];
            if (value.empty()) value = convert(cell).cast<std::string>();
            put(value);
        }
        put(suffix);
        PyList_SET_ITEM(rows.ptr(), static_cast<Py_ssize_t>(row),
                        py::bytes(json.data(), size).release().ptr());
    }
    return rows;
}

py::list csv_column(const columns::CsvBlock& block, std::size_t column) {
    py::list cells;
    for (std::size_t row = 0, count = block.row_count(); row < count; ++row)
        cells.append(block.cell(row, column));
    return cells;
}

// Calls `visit` with each compact object in lines, and its line. Returns false if it refuses a
// line.
template <class Visit>
bool for_each_object(std::string_view lines, columns::JsonCompactor* compactor, Visit visit) {
    const Released released;
    const bool has_returns = lines.find('\r') != lines.npos;
    while (!lines.empty()) {
        const std::size_t size = std::min(lines.find('\n'), lines.size() - 1) + 1;
        std::string_view line = lines.substr(0, size);
        lines.remove_prefix(size);
        while (line.ends_with('\n') || line.ends_with('\r')) line.remove_suffix(1);
        const auto object = compactor->compact(line);
        // A carriage return ends a line too.
        if (!object || (has_returns && line.find('\r') != line.npos)) return false;
        if (!object->empty()) visit(*object, line);
    }
    return true;
}

// Returns the first objects in lines, and none for a blank one. Returns nothing if it refuses any
// line.
std::optional<py::list> json_objects(std::string_view lines, std::vector<std::string> required,
                                     std::size_t most) {
    std::vector<std::string_view> found;
    std::string changed;
    changed.reserve(lines.size());  // No object grows, so the views into this stay valid.
    columns::JsonCompactor compactor(std::move(required));
    const auto add = [&](std::string_view object, std::string_view line) {
        if (found.size() == most) return;
        const bool is_unchanged = object.data() == line.data();
        found.emplace_back(is_unchanged ? line.data() : changed.data() + changed.size(),
                           object.size());
        if (!is_unchanged) changed += object;
    };
    if (!for_each_object(lines, &compactor, add)) return std::nullopt;
    py::list objects(found.size());
    for (Py_ssize_t at = 0; const std::string_view object : found)
        PyList_SET_ITEM(objects.ptr(), at++, py::bytes(object).release().ptr());
    return objects;
}

// Returns the number of `json_objects`, and those that show a new name or kind of value.
std::optional<std::pair<std::size_t, std::vector<std::string>>> json_examples(
    std::string_view lines) {
    std::size_t count = 0;
    std::vector<std::string> examples;
    columns::JsonCompactor compactor({});
    columns::MemberKinds kinds;
    const auto add = [&](std::string_view object, std::string_view) {
        ++count;
        if (kinds.add(compactor)) examples.emplace_back(object);
    };
    if (!for_each_object(lines, &compactor, add)) return std::nullopt;
    return std::pair(count, std::move(examples));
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
        .value("BOOLEAN", CellForm::boolean)
        .value("INTEGER", CellForm::integer)
        .value("REAL", CellForm::real)
        .value("DATE", CellForm::date)
        .value("TIMESTAMP", CellForm::timestamp)
        .value("TIMESTAMPTZ", CellForm::timestamptz);
    py::class_<CsvBlock>(module, "CsvBlock")
        .def_static("split",
                    [](std::string_view text, char delimiter, std::size_t width, bool quotes_all,
                       std::vector<std::string> null_values) {
                        const Released released;
                        return CsvBlock::split(
                            text, {delimiter, width, quotes_all, std::move(null_values)});
                    })
        .def("cell", &CsvBlock::cell)
        .def("column", &csv_column)
        .def("samples", &CsvBlock::samples, py::call_guard<Released>())
        .def("labels", &CsvBlock::labels, py::call_guard<Released>())
        .def("rows_with", &CsvBlock::rows_with)
        .def("json", &csv_as_json);
    module.def("json_objects", &json_objects, py::arg("lines"), py::arg("required"), py::pos_only(),
               py::arg("most") = SIZE_MAX);
    module.def("json_examples", &json_examples);
    module.def("json_members", &json_members);
}

}  // namespace pabal::bindings
