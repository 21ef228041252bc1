#include "bindings/protobuf_reader.h"

#include <datetime.h>
#include <pybind11/stl.h>

#include <bit>
#include <memory>

#include "bindings/bind.h"
#include "bindings/direct_calls.h"
#include "bindings/json_array.h"
#include "columns/timestamps.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

columns::ProtobufMember protobuf_field_from(py::handle field) {
    return {field.attr("name").cast<std::string>(),
            static_cast<columns::ProtobufKind>(field.attr("kind").cast<int>()),
            field.attr("is_repeated").cast<bool>(),
            field.attr("is_group").cast<bool>(),
            field.attr("has_presence").cast<bool>(),
            field.attr("message").cast<std::size_t>(),
            field.attr("rivals").cast<std::vector<std::size_t>>(),
            field.attr("symbols").cast<std::unordered_map<std::int64_t, std::string>>()};
}

py::object utc_datetime(std::int64_t microseconds) {
    using namespace columns;
    const Date date = date_of_day(whole_units(microseconds, microseconds_per_day));
    const std::int64_t time = rest_of_unit(microseconds, microseconds_per_day);
    const auto second = static_cast<int>(time / microseconds_per_second);
    return owned(PyDateTimeAPI->DateTime_FromDateAndTime(
        date.year, date.month, date.day, second / 3600, second / 60 % 60, second % 60,
        static_cast<int>(time % microseconds_per_second), PyDateTime_TimeZone_UTC,
        PyDateTimeAPI->DateTimeType));
}

py::object protobuf_object(const ProtobufReader& reader, std::string_view data) {
    std::string error;
    py::object object = reader.object(data, &error);
    if (!object) throw py::value_error(error);
    return object;
}

}  // namespace

ProtobufReader::ProtobufReader(py::handle root, const py::list& messages, bool lists_entries)
    : schema_{protobuf_field_from(root), {}}, lists_entries_(lists_entries) {
    PyDateTime_IMPORT;
    if (PyDateTimeAPI == nullptr) throw py::error_already_set();
    for (const py::handle fields : messages) {
        columns::ProtobufMessage& message = schema_.messages.emplace_back();
        names_.emplace_back();
        blank_rows_.emplace_back();
        for (const py::handle field : fields) {
            message.places[field.attr("number").cast<std::uint64_t>()] = message.fields.size();
            message.fields.push_back(protobuf_field_from(field));
            names_.back().emplace_back(field.attr("name"));
            set_item(blank_rows_.back(), names_.back().back(), py::none());
        }
    }
}

py::object ProtobufReader::object(std::string_view data, std::string* error) const {
    Value value;
    *error = schema_.read(data, &value);
    return error->empty() ? of_item(schema_.root, value) : py::object();
}

py::tuple ProtobufReader::json_array(const py::object& values, std::size_t id_bytes) const {
    std::set<columns::ProtobufPath> precise;
    return array_as_json(values, id_bytes, [&](std::string_view data, std::string* json) {
        Value value;
        if (std::string error = schema_.read(data, &value); !error.empty()) return error;
        const std::size_t size = json->size();
        const std::size_t precise_count = precise.size();
        schema_.append_json(value, json, &precise);
        if (precise.size() == precise_count) return std::string();
        json->resize(size);
        return std::string("a field has nanoseconds");
    });
}

py::object ProtobufReader::of_field(const Field& field, const Value& value) const {
    if (!field.is_repeated)
        return value.is_set || !field.has_presence ? of_item(field, value) : py::none();
    if (field.kind == columns::ProtobufKind::entry && !lists_entries_) {
        const auto& parts = schema_.messages[field.message].fields;
        py::dict map;
        for (const Value& entry : value.members)
            map[of_item(parts[0], entry.field(0))] = of_item(parts[1], entry.field(1));
        return map;
    }
    py::list items(value.members.size());
    for (std::size_t at = 0; at < value.members.size(); ++at)
        items[at] = of_item(field, value.members[at]);
    return items;
}

py::object ProtobufReader::of_item(const Field& field, const Value& value) const {
    const auto integer = static_cast<std::int64_t>(value.bits);
    switch (field.kind) {
        using enum columns::ProtobufKind;
        case float32:
        case float64: return py::float_(std::bit_cast<double>(value.bits));
        case boolean: return py::bool_(value.bits != 0);
        case text: return py::str(value.bytes);
        case bytes: return py::bytes(value.bytes);
        case symbol: return py::str(symbol_of(field, value));
        case timestamp:
            return has_nanoseconds(value) ? py::str(timestamp_text(value)) : utc_datetime(integer);
        case message:
        case entry: {
            const auto& fields = schema_.messages[field.message].fields;
            const auto& names = names_[field.message];
            py::object row = owned(PyDict_Copy(blank_rows_[field.message].ptr()));
            for (std::size_t place = 0; place < fields.size(); ++place)
                set_item(row, names[place], of_field(fields[place], value.field(place)));
            return row;
        }
        default: return is_unsigned(field.kind) ? py::int_(value.bits) : py::int_(integer);
    }
}

void bind_protobuf(py::module_& module) {
    py::class_<ProtobufReader, std::shared_ptr<ProtobufReader>>(module, "ProtobufReader")
        .def(py::init<py::handle, const py::list&, bool>())
        .def("of_value", &protobuf_object)
        .def("of_array", &ProtobufReader::json_array);
}

}  // namespace pabal::bindings
