#include "bindings/json_encoder.h"

#include <datetime.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <utility>

#include "bindings/direct_calls.h"
#include "bindings/released.h"
#include "columns/json_syntax.h"
#include "columns/numbers.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Python's usual limit of recursion. It also ends the walk through a value that contains itself.
constexpr int deepest = 1000;
// A decimal with more digits has another type.
constexpr std::size_t usual_decimal_digits = 38;

void check_depth(int depth) {
    if (depth >= deepest) throw py::value_error("a value is nested too deeply, or contains itself");
}

// Returns what `from_package` returns, and keeps it in `known`. That is no static with an
// initializer, because the import may let another thread come here.
py::handle kept(const char* name, PyObject** known) {
    if (*known == nullptr) *known = from_package(name).release().ptr();
    return *known;
}

[[noreturn]] void refuse_changed_dict() {
    PyErr_SetString(PyExc_RuntimeError, "dictionary changed size during iteration");
    throw py::error_already_set();
}

bool is_scalar(PyObject* value) {
    return PyUnicode_CheckExact(value) || PyLong_CheckExact(value) || PyBool_Check(value) ||
           value == Py_None ||
           (PyFloat_CheckExact(value) && std::isfinite(PyFloat_AS_DOUBLE(value)));
}

// Returns a copy in which `content_of` has replaced each object, until it returns its argument.
py::object plain_data(const py::object& value, py::handle content_of, int depth) {
    if (is_scalar(value.ptr())) return value;
    check_depth(depth);
    if (PyDict_CheckExact(value.ptr())) {
        const py::dict fields = owned(PyDict_Copy(value.ptr()));
        for (const auto& [name, item] : fields) {
            if (is_scalar(item.ptr())) continue;
            fields[name] =
                plain_data(py::reinterpret_borrow<py::object>(item), content_of, depth + 1);
        }
        return fields;
    }
    if (PyList_CheckExact(value.ptr()) || PyTuple_CheckExact(value.ptr())) {
        const py::list items = owned(PySequence_List(value.ptr()));
        for (std::size_t at = 0; at < items.size(); ++at)
            items[at] = plain_data(items[at], content_of, depth + 1);
        return items;
    }
    const py::object content = call_python(content_of, std::array{value.ptr()});
    return content.is(value) ? value : plain_data(content, content_of, depth + 1);
}

template <JsonEncoder::Dialect dialect>
PyObject* encode_with_hook(PyObject*, PyObject* const* arguments, Py_ssize_t count) {
    return guarded([&] {
        if (count != 2) throw py::type_error("expected a value and a hook");
        JsonEncoder encoder(arguments[1], dialect);
        encoder.encode(arguments[0]);
        const std::string_view text = encoder.text();
        const auto size = static_cast<Py_ssize_t>(text.size());
        return dialect == JsonEncoder::Dialect::change
                   ? PyUnicode_DecodeUTF8(text.data(), size, "surrogatepass")
                   : PyBytes_FromStringAndSize(text.data(), size);
    });
}

// For a short text that is no value of the caller, such as the digits of a number.
std::string_view own_text(const py::object& text) {
    return text.cast<std::string_view>();
}

}  // namespace

py::object content_by(const py::object& reader, PyObject* object) {
    if (!PyTuple_CheckExact(reader.ptr())) return call_python(reader, std::array{object});
    py::dict fields;
    for (const py::handle name : py::reinterpret_borrow<py::tuple>(reader))
        fields[name] = py::handle(object).attr(name);
    return std::move(fields);
}

std::string_view utf8_of(PyObject* text, py::object* held, const char* errors) {
    if (PyUnicode_IS_COMPACT_ASCII(text)) [[likely]] {
        return {static_cast<const char*>(PyUnicode_DATA(text)),
                static_cast<std::size_t>(PyUnicode_GET_LENGTH(text))};
    }
    *held = owned(PyUnicode_AsEncodedString(text, nullptr, errors));
    return {PyBytes_AS_STRING(held->ptr()),
            static_cast<std::size_t>(PyBytes_GET_SIZE(held->ptr()))};
}

char* JsonEncoder::room(std::size_t size) {
    if (static_cast<std::size_t>(end_ - at_) < size) [[unlikely]] {
        grow(size);
    }
    return at_;
}

void JsonEncoder::grow(std::size_t size) {
    const std::size_t capacity = (2 * text().size()) + size + small_.size();
    std::unique_ptr<char[]> larger(new char[capacity]);
    at_ = std::copy(begin_, at_, larger.get());
    large_ = std::move(larger);
    begin_ = large_.get();
    end_ = begin_ + capacity;
}

void JsonEncoder::put(std::string_view bytes) {
    std::memcpy(room(bytes.size()), bytes.data(), bytes.size());
    at_ += bytes.size();
}

void JsonEncoder::put(char byte) {
    *room(1) = byte;
    ++at_;
}

void JsonEncoder::note_hidden(char type, std::string_view detail) {
    ++hidden_count_;
    if (shape_ == nullptr) return;
    shape_->push_back(type);
    shape_->append(detail);
    shape_->push_back('\xFF');  // No byte of UTF-8.
}

void JsonEncoder::encode(PyObject* value, std::string* shape) {
    at_ = begin_;
    shape_ = shape;
    has_spelled_value_ = skips_others_ = false;
    is_plain_ = true;
    try {
        put_value(value, 0);
    } catch (const py::error_already_set& error) {
        const std::string path = std::exchange(path_, {});
        if (!error.matches(PyExc_TypeError) && !error.matches(PyExc_ValueError)) throw;
        const py::str message(error.value());
        if (!message.attr("startswith")("$ ").cast<bool>()) throw;
        error.value().attr("args") = py::make_tuple(message.attr("replace")("$", "$" + path, 1));
        throw;
    }
    if (has_spelled_value_ && shape != nullptr) shape->clear();
}

bool JsonEncoder::encode_plain(PyObject* value) {
    at_ = begin_;
    shape_ = nullptr;
    is_plain_ = skips_others_ = true;
    put_value(value, 0);
    return is_plain_;
}

void JsonEncoder::put_value(PyObject* value, int depth) {
    const PyTypeObject* type = Py_TYPE(value);
    if (type == &PyUnicode_Type) {
        note('s');
        return put_text(value);
    }
    if (type == &PyLong_Type) return put_integer(value);
    if (type == &PyFloat_Type && put_float(PyFloat_AS_DOUBLE(value))) return;
    if (type == &PyBool_Type || value == Py_None) {
        note(value == Py_None ? 'n' : 'b');
        return put(value == Py_None   ? "null"
                   : value == Py_True ? std::string_view("true")
                                      : "false");
    }
    check_depth(depth);
    // Python code may run from here on, and remove the value from its container.
    const auto held = py::reinterpret_borrow<py::object>(value);
    if (type == &PyDict_Type) return put_dict(value, depth);
    if (type == &PyList_Type || type == &PyTuple_Type) return put_items(value, depth);
    put_other(value, depth);
}

void JsonEncoder::put_dict(PyObject* dict, int depth) {
    const Py_ssize_t count = PyDict_GET_SIZE(dict);
    Py_ssize_t position = 0;
    PyObject* name = nullptr;
    PyObject* value = nullptr;
    put('{');
    note('{');
    for (Py_ssize_t index = 0; index < count; ++index) {
        if (PyDict_Next(dict, &position, &name, &value) == 0) refuse_changed_dict();
        if (index > 0) put(',');
        const std::size_t name_start = text().size();
        py::object held;
        if (PyUnicode_CheckExact(name)) [[likely]] {
            put_text(name);
        } else {
            held = py::reinterpret_borrow<py::object>(value);  // Python code may run.
            put_name(name);
        }
        const std::size_t name_size = text().size() - name_start;
        const std::size_t shape_size = shape_ == nullptr ? 0 : shape_->size();
        const std::size_t hidden_count = hidden_count_;
        if (shape_ != nullptr) shape_->append(text().substr(name_start));
        put(':');
        try {
            put_value(value, depth + 1);
        } catch (const py::error_already_set&) {
            path_.insert(0, text().substr(name_start + 1, name_size - 2)).insert(0, ".");
            throw;
        }
        if (shape_ != nullptr && depth == 0 && hidden_count_ == hidden_count) {
            shape_->resize(shape_size);
        }
    }
    put('}');
    if (depth > 0) note('}');
    // Another thread may have changed the dict, if Python code has run.
    if (!is_plain_ &&
        (PyDict_GET_SIZE(dict) != count || PyDict_Next(dict, &position, &name, &value) != 0)) {
        refuse_changed_dict();
    }
}

void JsonEncoder::put_items(PyObject* sequence, int depth) {
    put('[');
    note('[');
    std::size_t last_start = shape_ == nullptr ? 0 : shape_->size();
    for (Py_ssize_t index = 0; index < PySequence_Fast_GET_SIZE(sequence); ++index) {
        if (index > 0) put(',');
        const std::size_t start = shape_ == nullptr ? 0 : shape_->size();
        try {
            put_value(PySequence_Fast_GET_ITEM(sequence, index), depth + 1);
        } catch (const py::error_already_set&) {
            path_.insert(0, '[' + std::to_string(index) + ']');
            throw;
        }
        if (shape_ == nullptr) continue;
        // An item like the one before it does not change the type of the list.
        const std::string_view shape = *shape_;
        if (shape.substr(start) == shape.substr(last_start, start - last_start)) {
            shape_->resize(start);
        } else {
            last_start = start;
        }
    }
    put(']');
    note(']');
}

void JsonEncoder::put_name(PyObject* name) {
    int overflow = 1;
    const std::int64_t number =
        PyLong_CheckExact(name) ? PyLong_AsLongLongAndOverflow(name, &overflow) : 0;
    if (overflow == 0) {
        put('"');
        at_ = columns::write_integer(room(columns::max_number_bytes), number);
        return put('"');
    }
    static PyObject* name_text = nullptr;
    const auto held = py::reinterpret_borrow<py::object>(name);
    is_plain_ = false;
    if (skips_others_) return put("\"\"");
    put_text(call_python(kept("json_name", &name_text), std::array{name}).ptr());
}

void JsonEncoder::put_text(PyObject* text) {
    py::object held;
    const char* const errors = dialect_ == Dialect::change ? "surrogatepass" : nullptr;
    columns::spell_json_string(utf8_of(text, &held, errors), [this](auto part) { put(part); });
}

void JsonEncoder::put_integer(PyObject* number) {
    int overflow = 0;
    const std::int64_t value = PyLong_AsLongLongAndOverflow(number, &overflow);
    if (overflow == 0) [[likely]] {
        note('i');
        at_ = columns::write_integer(room(columns::max_number_bytes), value);
        return;
    }
    // The type of a larger one depends on its digits. Python limits their number.
    const auto held = py::reinterpret_borrow<py::object>(number);
    is_plain_ = false;
    const py::object digits = owned(PyObject_Repr(number));
    put(own_text(digits));
    if (shape_ != nullptr) {
        *shape_ += (overflow < 0 ? '-' : '+') + std::to_string(own_text(digits).size());
    }
}

bool JsonEncoder::put_float(double number) {
    if (std::isfinite(number)) [[likely]] {
        note('f');
        at_ = columns::write_real(room(columns::max_number_bytes), number);
        return true;
    }
    if (std::isinf(number) || dialect_ == Dialect::change) return false;
    note('n');
    put("null");
    return true;
}

void JsonEncoder::put_other(PyObject* value, int depth) {
    is_plain_ = false;
    if (skips_others_) return;
    if (PyDateTimeAPI == nullptr) PyDateTime_IMPORT;
    if (PyDateTimeAPI == nullptr) throw py::error_already_set();
    if (PyDateTime_CheckExact(value) && put_datetime(value)) return;
    if (PyDate_CheckExact(value)) {
        note_hidden('d');
        put('"');
        put_date(value);
        return put('"');
    }
    py::object reader = call_python(hook_, std::array{py::type::handle_of(value).ptr()});
    if (PyUnicode_Check(reader.ptr())) {
        if (own_text(reader) == "uuid" ? put_uuid(value) : put_decimal(value)) return;
        reader = call_python(hook_, std::array{reinterpret_cast<PyObject*>(&PyBaseObject_Type)});
    }
    const py::object content = content_by(reader, value);
    if (!PyBytes_CheckExact(content.ptr())) return put_value(content.ptr(), depth + 1);
    has_spelled_value_ = true;
    put(content.cast<std::string_view>());
}

bool JsonEncoder::put_datetime(PyObject* moment) {
    PyObject* const zone = PyDateTime_DATE_GET_TZINFO(moment);
    py::object in_utc;
    if (zone == Py_None || zone == PyDateTime_TimeZone_UTC) {
        note_hidden(zone == Py_None ? 't' : 'z');
    } else if (dialect_ == Dialect::sent) {
        put_text(py::handle(moment).attr("isoformat")().ptr());
        return true;
    } else {
        const py::object key = py::getattr(zone, "key", py::none());
        if (!key.is_none() && !PyUnicode_CheckExact(key.ptr())) return false;
        py::object held;
        note_hidden('z', key.is_none() ? "" : utf8_of(key.ptr(), &held));
        in_utc =
            call_python(py::handle(moment).attr("astimezone"), std::array{PyDateTime_TimeZone_UTC});
        moment = in_utc.ptr();
    }
    put('"');
    put_date(moment);
    put('T');
    put_digits(PyDateTime_DATE_GET_HOUR(moment), 2);
    put(':');
    put_digits(PyDateTime_DATE_GET_MINUTE(moment), 2);
    put(':');
    put_digits(PyDateTime_DATE_GET_SECOND(moment), 2);
    if (const int microseconds = PyDateTime_DATE_GET_MICROSECOND(moment); microseconds != 0) {
        put('.');
        put_digits(microseconds, 6);
    }
    if (zone != Py_None) put(dialect_ == Dialect::sent ? "+00:00" : std::string_view("Z"));
    put('"');
    return true;
}

void JsonEncoder::put_date(PyObject* date) {
    put_digits(PyDateTime_GET_YEAR(date), 4);
    put('-');
    put_digits(PyDateTime_GET_MONTH(date), 2);
    put('-');
    put_digits(PyDateTime_GET_DAY(date), 2);
}

void JsonEncoder::put_digits(int number, int count) {
    char* const start = room(static_cast<std::size_t>(count));
    at_ += count;
    for (char* digit = at_; digit != start; number /= 10)
        *--digit = static_cast<char>('0' + (number % 10));
}

bool JsonEncoder::put_uuid(PyObject* uuid) {
    static PyObject* const name = PyUnicode_InternFromString("int");
    const py::object low = py::handle(uuid).attr(py::handle(name));
    if (!PyLong_CheckExact(low.ptr())) return false;
    const py::object high = low >> py::int_(64);
    const std::array halves{PyLong_AsUnsignedLongLongMask(high.ptr()),
                            PyLong_AsUnsignedLongLongMask(low.ptr())};
    note_hidden('u');
    put('"');
    for (unsigned digit = 0; digit < 32; ++digit) {
        if (digit == 8 || digit == 12 || digit == 16 || digit == 20) put('-');
        put("0123456789abcdef"[(halves[digit / 16] >> (60 - (digit % 16 * 4))) & 15]);
    }
    put('"');
    return true;
}

bool JsonEncoder::put_decimal(PyObject* decimal) {
    const py::object text = owned(PyObject_Str(decimal));
    const std::string_view digits = own_text(text);
    if (digits.size() > usual_decimal_digits) return false;
    if (digits.find_first_not_of("0123456789.-") != std::string_view::npos) return false;
    const std::size_t point = std::min(digits.find('.'), digits.size() - 1);
    note_hidden('D', std::to_string(digits.size() - 1 - point));
    put_text(text.ptr());
    return true;
}

py::object sent_json(PyObject* dict) {
    static PyObject* hook = nullptr;
    JsonEncoder encoder(kept("sent_json", &hook), JsonEncoder::Dialect::sent);
    encoder.encode(dict);
    return py::bytes(encoder.text());
}

void bind_json_encoder(py::module_& module) {
    using enum JsonEncoder::Dialect;
    static PyMethodDef functions[] = {
        {"json_bytes", erased(encode_with_hook<sent>), METH_FASTCALL, nullptr},
        {"json_text", erased(encode_with_hook<change>), METH_FASTCALL, nullptr},
    };
    for (PyMethodDef& function : functions)
        module.attr(function.ml_name) = owned(PyCFunction_New(&function, nullptr));
    module.def("plain_data", [](const py::object& value, py::handle content_of) {
        return plain_data(value, content_of, 0);
    });
}

}  // namespace pabal::bindings
