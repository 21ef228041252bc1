// `_core.CsvBlock`, with which a regular CSV file is read without a Python object for each cell.
#include <pybind11/stl.h>

#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "bindings/bind.h"
#include "columns/csv_block.h"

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
        .def("json", &csv_as_json);
}

}  // namespace pabal::bindings
