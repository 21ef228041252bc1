#include "bindings/streams/frame_object.h"

#include <pybind11/stl.h>

#include <numeric>
#include <optional>
#include <string>

#include "bindings/bind.h"
#include "bindings/released.h"
#include "bindings/streams/column_types.h"
#include "bindings/streams/frame_from_arrow.h"
#include "bindings/streams/frame_to_arrow.h"
#include "bindings/streams/json_to_arrow.h"
#include "bindings/streams/row_codec.h"
#include "columns/binary.h"
#include "columns/formats.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

void move_texts(columns::Column* column, columns::Arena* arena) {
    for (std::string_view& text : column->texts) {
        if (text.data() != nullptr) text = arena->copy(text);
    }
    for (columns::Column& child : column->children) move_texts(&child, arena);
}

OwnedFrame frame_rows(const OwnedFrame& from, const columns::Rows& rows) {
    for (const std::uint32_t row : rows) {
        if (row >= from.frame.row_count) throw py::index_error("the frame has no such row");
    }
    return {from.schema, columns::take(from.frame, rows), from.arena};
}

OwnedFrame with_columns_of(const OwnedFrame& from, const OwnedFrame& other) {
    if (from.frame.row_count != other.frame.row_count)
        throw py::value_error("the frames have different numbers of rows");
    OwnedFrame merged = from;
    for (std::size_t index = 0; index < other.schema.size(); ++index) {
        const auto at = columns::find_field(from.schema, other.schema[index].name, "the frame");
        if (!at) throw py::key_error(other.schema[index].name);
        merged.schema[*at] = other.schema[index];
        merged.frame.columns[*at] = other.frame.columns[index];
    }
    return owned_copy(merged.schema, merged.frame);
}

OwnedFrame concatenated(const std::vector<const OwnedFrame*>& parts) {
    if (parts.empty()) throw py::value_error("there are no frames to concatenate");
    std::vector<columns::Frame> frames;
    for (const OwnedFrame* part : parts) {
        const auto row_type = [](const OwnedFrame* frame) {
            return columns::Type{columns::Kind::structure, frame->schema};
        };
        if (part == nullptr || !(row_type(part) == row_type(parts[0]))) {
            throw py::value_error("frames with different columns cannot be concatenated");
        }
        frames.push_back(part->frame);
    }
    return owned_copy(parts[0]->schema, columns::concatenate(frames));
}

py::list encoded_values(const OwnedFrame& from, const py::str& format) {
    columns::Arena arena;
    py::list values;
    for (const std::string_view value :
         columns::encode_values(format_from(format), from.schema, from.frame, &arena)) {
        values.append(value.data() == nullptr ? py::object(py::none()) : py::bytes(value));
    }
    return values;
}

OwnedFrame decoded_values(const py::str& format, const py::object& schema,
                          const py::iterable& values) {
    OwnedFrame to{schema_from(schema), {}, std::make_shared<columns::Arena>()};
    std::vector<std::string_view> views;
    for (const py::handle value : values) {
        views.push_back(value.is_none() ? std::string_view()
                                        : to.arena->copy(value.cast<std::string_view>()));
    }
    std::vector<columns::RowError> errors;
    to.frame = columns::decode_values(format_from(format), to.schema,
                                      std::vector<bool>(to.schema.size(), true), views,
                                      to.arena.get(), &errors);
    if (errors.empty()) return to;
    throw py::value_error("a value cannot be decoded: " + errors.front().message);
}

py::tuple pickled_frame(const OwnedFrame& from) {
    columns::Rows rows(from.frame.row_count);
    std::iota(rows.begin(), rows.end(), 0);
    py::list parts;
    for (const columns::ColumnPtr& column : from.frame.columns) {
        std::string bytes;
        columns::write_column(*column, rows, &bytes);
        parts.append(py::bytes(bytes));
    }
    return py::make_tuple(schema_object(from.schema), rows.size(), parts);
}

OwnedFrame unpickled_frame(const py::tuple& state) {
    OwnedFrame to{schema_from(state[0]),
                  {state[1].cast<std::uint32_t>(), {}},
                  std::make_shared<columns::Arena>()};
    const py::list parts = state[2];
    for (std::size_t index = 0; index < to.schema.size(); ++index) {
        columns::Column column = columns::nulls(to.schema[index].type, 0);
        const std::string_view bytes = to.arena->copy(parts[index].cast<std::string_view>());
        if (!columns::read_column(bytes, to.frame.row_count, &column)) {
            throw py::value_error("the pickled frame is damaged");
        }
        to.frame.columns.push_back(columns::share(std::move(column)));
    }
    return to;
}

py::object frame_stream(const OwnedFrame& from, const py::object& /*requested_schema*/) {
    std::shared_ptr<const ArrowColumn> batch;
    std::vector<columns::RowError> errors;
    {
        const Released released;
        batch = to_arrow(from.schema, from.frame, &errors);
    }
    if (errors.empty()) return stream_capsule(batch);
    throw py::value_error("column " + errors[0].field + ": " + errors[0].message);
}

py::list unfit_rows(const OwnedFrame& from) {
    py::list rows;
    for (const columns::RowError& error : rows_unfit_for_arrow(from.schema, from.frame))
        rows.append(py::make_tuple(error.row, error.field, error.message));
    return rows;
}

}  // namespace

columns::Frame copy_into(const columns::Frame& frame, columns::Arena* arena) {
    columns::Frame copy = frame;
    for (columns::ColumnPtr& shared : copy.columns) {
        if (!shared || (shared->texts.empty() && shared->children.empty())) continue;
        columns::Column column = *shared;
        move_texts(&column, arena);
        shared = columns::share(std::move(column));
    }
    return copy;
}

OwnedFrame owned_copy(const columns::Schema& schema, const columns::Frame& frame) {
    OwnedFrame copy{{}, {frame.row_count, {}}, std::make_shared<columns::Arena>()};
    for (std::size_t index = 0; index < schema.size(); ++index) {
        if (!frame.columns[index]) continue;
        copy.schema.push_back(schema[index]);
        copy.frame.columns.push_back(frame.columns[index]);
    }
    copy.frame = copy_into(copy.frame, copy.arena.get());
    return copy;
}

void bind_frame(py::module_& module) {
    py::class_<OwnedFrame>(module, "Frame",
                           "Rows in columns, for libraries that accept Arrow PyCapsules.")
        .def("__len__", [](const OwnedFrame& self) { return self.frame.row_count; })
        .def_property_readonly("schema",
                               [](const OwnedFrame& self) { return schema_object(self.schema); })
        .def_property_readonly("column_names",
                               [](const OwnedFrame& self) {
                                   py::list names;
                                   for (const auto& field : self.schema) names.append(field.name);
                                   return names;
                               })
        .def(
            "to_pylist", [](const py::object& self) { return from_package("frame_dicts")(self); },
            "A dict for each row.")
        .def(
            "column",
            [](const py::object& self, const py::str& name) {
                return from_package("frame_column")(self, name);
            },
            py::arg("name"), "The values of a column, as a list.")
        .def("__repr__", [](const py::object& self) { return from_package("frame_summary")(self); })
        .def("_repr_html_", [](const py::object& self) { return from_package("frame_html")(self); })
        .def("take", frame_rows, py::arg("rows"), "A frame with these rows.")
        .def("with_columns", with_columns_of, py::arg("other"),
             "A frame in which the columns of another replace those of the same names.")
        .def("encode", encoded_values, py::arg("format"), "The value of a record for each row.")
        .def_static("decode", decoded_values, py::arg("format"), py::arg("schema"),
                    py::arg("values"))
        .def_static("concatenate", concatenated, py::arg("frames"))
        .def_static(
            "from_arrow",
            [](const py::object& table, const py::object& schema) {
                return from_arrow(table, schema_from(schema));
            },
            py::arg("table"), py::arg("schema"))
        .def("rows_unfit_for_arrow", unfit_rows,
             "The row, column and reason for each row that Arrow cannot hold, in order.")
        .def("__arrow_c_stream__", frame_stream, py::arg("requested_schema") = py::none())
        .def(py::pickle(&pickled_frame, &unpickled_frame));
    bind_column_types(module);
    bind_json_to_arrow(module);
    bind_row_codec(module);
}

}  // namespace pabal::bindings
