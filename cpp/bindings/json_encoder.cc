#include "bindings/json_encoder.h"

#include <datetime.h>

#include <algorithm>
#include <cmath>
#include <cstring>

#include "bindings/direct_calls.h"
#include "bindings/released.h"
#include "columns/json_syntax.h"
#include "columns/numbers.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Far below Python's limit of recursion. It also ends the walk through a value that contains
// itself.
constexpr int deepest_encoded = 48;
// A decimal with more digits has another type.
constexpr std::size_t usual_decimal_digits = 38;

py::object called(py::handle function, PyObject* argument) {
    return call_python(function, {&argument, 1});
}

// A property may be written in Python.
py::object attribute_of(PyObject* object, PyObject* name) {
    return owned(unless_interpreter_ends([&] { return PyObject_GetAttr(object, name); }));
}

py::object content_by(const py::object& shortcut, PyObject* object) {
    if (!PyTuple_CheckExact(shortcut.ptr())) return called(shortcut, object);
    py::dict fields;
    for (const py::handle name : py::reinterpret_borrow<py::tuple>(shortcut))
        fields[name] = attribute_of(object, name.ptr());
    return std::move(fields);
}

// Returns an empty result for an error that the value is to blame for. The path in Python will meet
// it again, and word it. Other errors, such as Ctrl-C, would not come twice.
template <class Action>
auto unless_invalid(Action action) -> decltype(action()) {
    try {
        return action();
    } catch (const py::error_already_set& error) {
        for (PyObject* kind : {PyExc_TypeError, PyExc_ValueError, PyExc_OverflowError,
                               PyExc_AttributeError, PyExc_RecursionError}) {
            if (error.matches(kind)) return {};
        }
        throw;
    }
}

// For a short text that is no value of the caller, such as the digits of a number.
std::string_view own_text(const py::object& text) {
    return text.cast<std::string_view>();
}

}  // namespace

std::string_view utf8_of(PyObject* text, py::object* held) {
    if (PyUnicode_IS_COMPACT_ASCII(text)) [[likely]] {
        return {static_cast<const char*>(PyUnicode_DATA(text)),
                static_cast<std::size_t>(PyUnicode_GET_LENGTH(text))};
    }
    *held = owned(PyUnicode_AsUTF8String(text));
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

bool JsonEncoder::encode(PyObject* value, std::string* shape) {
    at_ = begin_;
    shape_ = shape;
    has_nan_ = false;
    is_plain_ = true;
    if (!unless_invalid([&] { return put_value(value, 0); })) return false;
    if (has_nan_) note('N');
    return true;
}

py::object JsonEncoder::fields_of(PyObject* object) {
    return unless_invalid([&]() -> py::object {
        const py::object shortcut = called(shortcut_for_, py::type::handle_of(object).ptr());
        if (shortcut.is_none() || PyUnicode_Check(shortcut.ptr())) return {};
        py::object content = content_by(shortcut, object);
        return PyDict_CheckExact(content.ptr()) ? content : py::object();
    });
}

bool JsonEncoder::put_value(PyObject* value, int depth) {
    const PyTypeObject* type = Py_TYPE(value);
    if (type == &PyUnicode_Type) {
        note('s');
        return put_text(value);
    }
    if (type == &PyLong_Type) return put_integer(value);
    if (type == &PyFloat_Type) return put_float(PyFloat_AS_DOUBLE(value));
    if (type == &PyBool_Type || value == Py_None) {
        note(value == Py_None ? 'n' : 'b');
        put(value == Py_None ? "null" : value == Py_True ? std::string_view("true") : "false");
        return true;
    }
    if (depth == deepest_encoded) return false;
    // Python code may run from here on, and remove the value from its container.
    const auto held = py::reinterpret_borrow<py::object>(value);
    if (type == &PyDict_Type) return put_dict(value, depth);
    if (type == &PyList_Type || type == &PyTuple_Type) return put_items(value, depth);
    return put_other(value, depth);
}

bool JsonEncoder::put_dict(PyObject* dict, int depth) {
    const Py_ssize_t count = PyDict_GET_SIZE(dict);
    Py_ssize_t position = 0;
    PyObject* name = nullptr;
    PyObject* value = nullptr;
    put('{');
    note('{');
    for (Py_ssize_t index = 0; index < count; ++index) {
        if (PyDict_Next(dict, &position, &name, &value) == 0) return false;
        if (index > 0) put(',');
        const std::size_t name_start = text().size();
        if (!put_name(name)) return false;
        const std::size_t shape_size = shape_ == nullptr ? 0 : shape_->size();
        const std::size_t hidden_count = hidden_count_;
        if (shape_ != nullptr) shape_->append(text().substr(name_start));
        put(':');
        if (!put_value(value, depth + 1)) return false;
        if (shape_ != nullptr && depth == 0 && hidden_count_ == hidden_count) {
            shape_->resize(shape_size);
        }
    }
    put('}');
    if (depth > 0) note('}');
    // Another thread may have changed the dict, if Python code has run.
    return is_plain_ ||
           (PyDict_GET_SIZE(dict) == count && PyDict_Next(dict, &position, &name, &value) == 0);
}

bool JsonEncoder::put_items(PyObject* sequence, int depth) {
    put('[');
    note('[');
    std::size_t last_start = shape_ == nullptr ? 0 : shape_->size();
    for (Py_ssize_t index = 0; index < PySequence_Fast_GET_SIZE(sequence); ++index) {
        if (index > 0) put(',');
        const std::size_t start = shape_ == nullptr ? 0 : shape_->size();
        if (!put_value(PySequence_Fast_GET_ITEM(sequence, index), depth + 1)) return false;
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
    return true;
}

bool JsonEncoder::put_name(PyObject* name) {
    if (PyUnicode_CheckExact(name)) [[likely]] {
        return put_text(name);
    }
    if (!PyLong_CheckExact(name)) return false;
    int overflow = 0;
    const std::int64_t number = PyLong_AsLongLongAndOverflow(name, &overflow);
    put('"');
    at_ = columns::write_integer(room(columns::max_number_bytes), number);
    put('"');
    return overflow == 0;
}

bool JsonEncoder::put_text(PyObject* text) {
    py::object held;
    columns::spell_json_string(utf8_of(text, &held), [this](auto part) { put(part); });
    return true;
}

bool JsonEncoder::put_integer(PyObject* number) {
    int overflow = 0;
    const std::int64_t value = PyLong_AsLongLongAndOverflow(number, &overflow);
    if (overflow == 0) [[likely]] {
        note('i');
        at_ = columns::write_integer(room(columns::max_number_bytes), value);
        return true;
    }
    // The type of a larger one depends on its digits. Python limits their number.
    const auto held = py::reinterpret_borrow<py::object>(number);
    is_plain_ = false;
    const py::object digits = owned(PyObject_Repr(number));
    put(own_text(digits));
    if (shape_ != nullptr) {
        *shape_ += (overflow < 0 ? '-' : '+') + std::to_string(own_text(digits).size());
    }
    return true;
}

bool JsonEncoder::put_float(double number) {
    if (std::isfinite(number)) [[likely]] {
        note('f');
        at_ = columns::write_real(room(columns::max_number_bytes), number);
        return true;
    }
    note('n');
    put("null");
    has_nan_ = true;
    is_plain_ = false;
    return std::isnan(number);
}

bool JsonEncoder::put_other(PyObject* value, int depth) {
    is_plain_ = false;
    if (PyDateTimeAPI == nullptr) PyDateTime_IMPORT;
    if (PyDateTimeAPI == nullptr) throw py::error_already_set();
    if (PyDateTime_CheckExact(value)) return put_datetime(value);
    if (PyDate_CheckExact(value)) {
        note_hidden('d');
        put('"');
        put_date(value);
        put('"');
        return true;
    }
    const py::object shortcut = called(shortcut_for_, py::type::handle_of(value).ptr());
    if (shortcut.is_none()) return false;
    if (PyUnicode_Check(shortcut.ptr())) {
        return own_text(shortcut) == "uuid" ? put_uuid(value) : put_decimal(value);
    }
    return put_value(content_by(shortcut, value).ptr(), depth + 1);
}

bool JsonEncoder::put_datetime(PyObject* moment) {
    PyObject* const zone = PyDateTime_DATE_GET_TZINFO(moment);
    py::object in_utc;
    if (zone == Py_None || zone == PyDateTime_TimeZone_UTC) {
        note_hidden(zone == Py_None ? 't' : 'z');
    } else if (zones_ == Zones::offset) {
        return put_text(call_with(py::handle(moment).attr("isoformat")).ptr());
    } else {
        const py::object key = py::getattr(zone, "key", py::none());
        if (!key.is_none() && !PyUnicode_CheckExact(key.ptr())) return false;
        py::object held;
        note_hidden('z', key.is_none() ? "" : utf8_of(key.ptr(), &held));
        in_utc = called(py::handle(moment).attr("astimezone"), PyDateTime_TimeZone_UTC);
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
    if (zone != Py_None) put(zones_ == Zones::utc ? std::string_view("Z") : "+00:00");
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
    const py::object low = attribute_of(uuid, name);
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
    return put_text(text.ptr());
}

py::object json_bytes(PyObject* value) {
    // Not a static with an initializer: the import may let another thread come here.
    static PyObject* shortcut_for = nullptr;
    if (shortcut_for == nullptr) {
        shortcut_for = imported("pabal._base.object_contents", "shortcut_for").release().ptr();
    }
    JsonEncoder encoder(shortcut_for, JsonEncoder::Zones::offset);
    if (!encoder.encode(value)) return {};
    return py::bytes(encoder.text());
}

}  // namespace pabal::bindings
