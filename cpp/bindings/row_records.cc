#include "bindings/row_records.h"

#include <algorithm>
#include <utility>

#include "bindings/bind.h"
#include "bindings/direct_calls.h"
#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

constexpr std::size_t most_shapes = 1024;
constexpr std::size_t most_taken_bytes = 16 << 20;
// Iterating over a list runs no Python code, which would notice Ctrl-C and let other threads run.
constexpr std::size_t rows_between_pauses = 2048;

// Returns a borrowed reference, or null. The names of an encoded dict compare without an error.
PyObject* field_in(const py::object& fields, py::handle name) {
    return PyDict_GetItemWithError(fields.ptr(), name.ptr());
}

// Rows with an optional date, or with decimals of several scales, differ in this header. A run for
// each of them would take ten times as long.
bool has_only_types(py::handle headers) {
    if (!PyList_Check(headers.ptr()) || PyList_GET_SIZE(headers.ptr()) > 1) return false;
    if (PyList_GET_SIZE(headers.ptr()) == 0) return true;
    PyObject* const header = PyList_GET_ITEM(headers.ptr(), 0);
    if (!PyTuple_Check(header) || PyTuple_GET_SIZE(header) != 2) return false;
    PyObject* const name = PyTuple_GET_ITEM(header, 0);
    return PyUnicode_Check(name) && PyUnicode_CompareWithASCIIString(name, "pabal.types") == 0;
}

py::object object_of(const RowRecords::Part& part) {
    if (part.object) return part.object;
    if (!part.bytes) return py::none();
    return py::bytes(reinterpret_cast<const char*>(part.bytes->data()), part.bytes->size());
}

std::size_t size_of(const py::object& part) {
    if (part.is_none()) return 0;
    if (PyBytes_CheckExact(part.ptr()))
        return static_cast<std::size_t>(PyBytes_GET_SIZE(part.ptr()));
    return py::len_hint(part);  // A serializer may return a text or a buffer.
}

}  // namespace

RowRecords::RowRecords(const py::iterable& rows, py::object record_of, py::object refuse,
                       py::object key_and_time_of, py::object fields_for, py::object hook,
                       bool has_key, py::object key_field, py::object time_field,
                       py::tuple telling_fields)
    : rows_(py::iter(rows)),
      record_of_(std::move(record_of)),
      refuse_(std::move(refuse)),
      key_and_time_of_(std::move(key_and_time_of)),
      fields_for_(std::move(fields_for)),
      hook_(std::move(hook)),
      key_field_(std::move(key_field)),
      time_field_(std::move(time_field)),
      telling_fields_(std::move(telling_fields)),
      has_key_(has_key),
      encoder_(hook_, JsonEncoder::Dialect::row) {}

py::object RowRecords::begin_run(std::size_t most) {
    if (!fetch()) return py::none();
    run_headers_ = headers_;
    run_has_times_ = record_.time >= 0;
    run_end_ = count_ + most;
    times_ = {0, INT64_MAX};
    return headers_;
}

const RowRecords::Encoded* RowRecords::next() {
    if (count_ == run_end_ || !fetch()) return nullptr;
    if (run_has_times_ != (record_.time >= 0)) return nullptr;
    has_other_headers_ = !headers_.is(run_headers_) && !headers_.equal(run_headers_);
    if (has_other_headers_ && !(has_only_types(headers_) && has_only_types(run_headers_))) {
        return nullptr;
    }
    const std::int64_t time = fixed_time_.value_or(record_.time);
    const bool is_outside = time < times_.first || time >= times_.second;
    if (time >= 0 && time < INT64_MAX && is_outside) return nullptr;
    if (keys_) record_.key = {.object = next_item(keys_)};
    record_.time = time;
    return &record_;
}

py::tuple RowRecords::take(std::size_t most) {
    py::list values;
    py::list keys;
    py::list times;
    py::list others;
    py::list partitions;
    bool has_others = false;
    bool has_partitions = false;
    for (std::size_t bytes = 0; most > 0 && bytes < most_taken_bytes; --most) {
        const Encoded* const record = next();
        if (record == nullptr) break;
        const py::object value = object_of(record->value);
        const py::object key = object_of(record->key);
        bytes += size_of(value) + size_of(key);
        values.append(value);
        keys.append(key);
        if (record->time >= 0) times.append(record->time);
        others.append(has_other_headers_ ? headers_ : py::none());
        has_others = has_others || has_other_headers_;
        partitions.append(record->partition < 0 ? py::object(py::none())
                                                : py::int_(record->partition));
        has_partitions = has_partitions || record->partition >= 0;
        count_taken();
    }
    return py::make_tuple(values, keys, times.empty() ? py::object(py::none()) : times,
                          has_others ? py::object(others) : py::none(),
                          has_partitions ? py::object(partitions) : py::none());
}

bool RowRecords::fetch() {
    if (is_pending_) return true;
    if (!rows_) return false;
    if (count_ % rows_between_pauses == rows_between_pauses - 1) let_python_run();
    const py::object row = next_item(rows_);
    if (!row) {
        rows_ = {};
        return false;
    }
    const py::object fields = fields_for_.is_none() ? py::object() : encode(row);
    const auto known = fields ? headers_by_shape_.find(shape_) : headers_by_shape_.end();
    if (known != headers_by_shape_.end() && find_key_and_time(row.ptr(), fields)) {
        record_.value = {.bytes = as_bytes(encoder_.text())};
        headers_ = known->second;
    } else {
        ask_python(row.ptr(), fields);
        if (fields && !shape_.empty()) {
            if (headers_by_shape_.size() == most_shapes) headers_by_shape_.clear();
            headers_by_shape_.emplace(shape_, headers_);
        }
    }
    is_pending_ = true;
    return true;
}

py::object RowRecords::encode(const py::object& row) {
    const auto refuse = [&](const py::error_already_set& error) {
        const py::int_ index(count_);
        call_python(refuse_, std::array{index.ptr(), error.value().ptr()});
    };
    try {
        if (PyDict_CheckExact(row.ptr())) return encode_fields(row);
        const py::object reader = fields_for_(py::type::handle_of(row));
        if (reader.is_none()) return {};
        const py::object content = content_by(reader, row.ptr());
        return PyDict_CheckExact(content.ptr()) ? encode_fields(content) : py::object();
    } catch (const py::builtin_exception& error) {
        error.set_error();
        refuse(py::error_already_set());
        throw;
    } catch (const py::error_already_set& error) {
        refuse(error);
        throw;
    }
}

py::object RowRecords::encode_fields(const py::object& content) {
    py::object fields = content;
    if (are_plain_ && encoder_.encode_plain(content.ptr())) {
        shape_.assign(1, '{');  // The shape of each plain row.
    } else {
        // Other rows are copied, so that their keys and values agree whatever other threads do.
        are_plain_ = false;
        fields = owned(PyDict_Copy(content.ptr()));
        shape_.clear();
        encoder_.encode(fields.ptr(), &shape_);
    }
    if (shape_.empty()) return fields;
    const auto is_present = [&](py::handle name) { return field_in(fields, name) != nullptr; };
    if (std::any_of(telling_fields_.begin(), telling_fields_.end(), is_present)) {
        Py_ssize_t position = 0;
        for (PyObject* name = nullptr; PyDict_Next(fields.ptr(), &position, &name, nullptr) != 0;) {
            shape_ += '\xFE';  // No byte of UTF-8.
            if (PyUnicode_CheckExact(name)) shape_ += py::handle(name).cast<std::string_view>();
        }
    }
    return fields;
}

bool RowRecords::find_key_and_time(PyObject* row, const py::object& fields) {
    record_.key = {};
    record_.time = -1;
    record_.partition = -1;
    bool is_plain = !has_key_;
    if (!key_field_.is_none()) {
        PyObject* key = field_in(fields, key_field_);
        if (key == nullptr) return false;
        is_plain = take_plain_key(key);
    }
    if (!time_field_.is_none()) {
        PyObject* time = field_in(fields, time_field_);
        if (time == nullptr) return false;
        int overflow = 0;
        if (PyLong_CheckExact(time)) record_.time = PyLong_AsLongLongAndOverflow(time, &overflow);
        is_plain = is_plain && record_.time >= 0;
    }
    if (is_plain) return true;
    const py::object copy = owned(PyDict_Copy(fields.ptr()));
    const py::int_ index(count_);
    const py::tuple found = call_python(key_and_time_of_, std::array{index.ptr(), row, copy.ptr()});
    record_.key = {.object = found[0]};
    record_.time = found[1].cast<std::int64_t>();
    return true;
}

bool RowRecords::take_plain_key(PyObject* key) {
    if (PyUnicode_CheckExact(key)) {
        key_text_ = py::reinterpret_borrow<py::object>(key);
        record_.key.bytes = as_bytes(utf8_of(key, &key_text_));
        return true;
    }
    if (!PyLong_CheckExact(key)) return key == Py_None;
    int overflow = 0;
    char* const digits = key_digits_.data();
    char* const end = columns::write_integer(digits, PyLong_AsLongLongAndOverflow(key, &overflow));
    record_.key.bytes = as_bytes(std::string_view(digits, end));
    return overflow == 0;
}

void RowRecords::ask_python(PyObject* row, const py::object& fields) {
    const py::object copy = fields ? owned(PyDict_Copy(fields.ptr())) : py::none();
    const py::object json = fields ? py::object(py::bytes(encoder_.text())) : py::none();
    const py::int_ index(count_);
    const py::tuple record =
        call_python(record_of_, std::array{index.ptr(), row, copy.ptr(), json.ptr()});
    record_ = {{.object = record[0]},
               {.object = record[1]},
               record[2].cast<std::int64_t>(),
               record[3].cast<std::int32_t>()};
    headers_ = record[4];
}

void bind_row_records(py::module_& module) {
    py::class_<RowRecords>(module, "RowRecords")
        .def(py::init<const py::iterable&, py::object, py::object, py::object, py::object,
                      py::object, bool, py::object, py::object, py::tuple>(),
             py::arg("rows"), py::arg("record_of"), py::arg("refuse"), py::arg("key_and_time_of"),
             py::arg("fields_for"), py::arg("hook"), py::arg("has_key"), py::arg("key_field"),
             py::arg("time_field"), py::arg("telling_fields"))
        .def("begin_run", &RowRecords::begin_run)
        .def("take", &RowRecords::take)
        .def("replace_keys", &RowRecords::replace_keys)
        .def("replace_time", &RowRecords::replace_time)
        .def("limit_times", &RowRecords::limit_times)
        .def_property_readonly("count", &RowRecords::count);
}

}  // namespace pabal::bindings
