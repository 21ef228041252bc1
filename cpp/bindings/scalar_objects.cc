#include "bindings/scalar_objects.h"

#include <datetime.h>

#include <chrono>
#include <string_view>

namespace py = pybind11;

namespace pabal::bindings {
namespace {

namespace chrono = std::chrono;

py::object datetime_object(std::int64_t microseconds) {
    constexpr chrono::sys_days first = chrono::year(1) / 1 / 1, end = chrono::year(10'000) / 1 / 1;
    const chrono::sys_time<chrono::microseconds> time{chrono::microseconds(microseconds)};
    if (time < first || time >= end) {
        raise_as(PyExc_OverflowError, "the timestamp is outside the years 1 to 9999");
    }
    const auto day = chrono::floor<chrono::days>(time);
    const chrono::year_month_day date(day);
    const chrono::hh_mm_ss clock(time - day);
    return checked(PyDateTimeAPI->DateTime_FromDateAndTime(
        static_cast<int>(date.year()), static_cast<int>(static_cast<unsigned>(date.month())),
        static_cast<int>(static_cast<unsigned>(date.day())),
        static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
        static_cast<int>(clock.seconds().count()), static_cast<int>(clock.subseconds().count()),
        PyDateTime_TimeZone_UTC, PyDateTimeAPI->DateTimeType));
}

py::object timedelta_object(std::int64_t microseconds) {
    const std::int64_t seconds = microseconds / 1'000'000;
    return checked(PyDelta_FromDSU(static_cast<int>(seconds / 86'400),
                                   static_cast<int>(seconds % 86'400),
                                   static_cast<int>(microseconds % 1'000'000)));
}

std::int64_t timedelta_microseconds(PyObject* delta) {
    std::int64_t time =
        std::int64_t{PyDateTime_DELTA_GET_DAYS(delta)} * 86'400 + PyDateTime_DELTA_GET_SECONDS(delta);
    if (__builtin_mul_overflow(time, 1'000'000, &time) ||
        __builtin_add_overflow(time, PyDateTime_DELTA_GET_MICROSECONDS(delta), &time)) {
        raise_as(PyExc_OverflowError, "the timedelta does not fit in 64 bits of microseconds");
    }
    return time;
}

std::int64_t datetime_microseconds(PyObject* time) {
    const chrono::sys_days day = chrono::year(PyDateTime_GET_YEAR(time)) /
                                 PyDateTime_GET_MONTH(time) / PyDateTime_GET_DAY(time);
    const chrono::microseconds local = day.time_since_epoch() +
                                       chrono::hours(PyDateTime_DATE_GET_HOUR(time)) +
                                       chrono::minutes(PyDateTime_DATE_GET_MINUTE(time)) +
                                       chrono::seconds(PyDateTime_DATE_GET_SECOND(time)) +
                                       chrono::microseconds(PyDateTime_DATE_GET_MICROSECOND(time));
    const PyObject* zone = PyDateTime_DATE_GET_TZINFO(time);
    if (zone == Py_None || zone == PyDateTime_TimeZone_UTC) return local.count();
    const py::object offset = py::handle(time).attr("utcoffset")();
    return local.count() - (PyDelta_Check(offset.ptr()) ? timedelta_microseconds(offset.ptr()) : 0);
}

bool append_integer(PyObject* value, columns::Column* column) {
    if (!PyLong_Check(value) && !PyIndex_Check(value)) return false;
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow != 0) raise_as(PyExc_OverflowError, "the int does not fit in 64 bits");
    if (number == -1 && PyErr_Occurred() != nullptr) throw py::error_already_set();
    column->integers.push_back(number);
    return true;
}

bool append_real(PyObject* value, columns::Column* column) {
    if (PyFloat_Check(value)) {
        column->reals.push_back(PyFloat_AS_DOUBLE(value));
        return true;
    }
    if (!PyNumber_Check(value)) return false;
    const double number = PyFloat_AsDouble(value);
    if (PyErr_Occurred() != nullptr) throw py::error_already_set();
    column->reals.push_back(number);
    return true;
}

bool append_text(PyObject* value, columns::Arena* arena, columns::Column* column) {
    if (!PyUnicode_Check(value)) return false;
    Py_ssize_t size = 0;
    const char* data = PyUnicode_AsUTF8AndSize(value, &size);
    if (data == nullptr) throw py::error_already_set();
    column->texts.push_back(arena->copy({data, static_cast<std::size_t>(size)}));
    return true;
}

bool append_bytes(PyObject* value, columns::Arena* arena, columns::Column* column) {
    if (!PyBytes_Check(value) && !PyByteArray_Check(value) && !PyMemoryView_Check(value)) {
        return false;
    }
    const py::bytes bytes = checked(PyBytes_FromObject(value));
    column->texts.push_back(arena->copy(static_cast<std::string_view>(bytes)));
    return true;
}

}  // namespace

void import_datetime() {
    if (PyDateTimeAPI == nullptr) PyDateTime_IMPORT;
    if (PyDateTimeAPI == nullptr) throw py::error_already_set();
}

py::object scalar_object(const columns::Column& column, std::size_t row) {
    using enum columns::Kind;
    switch (column.kind) {
        case boolean: return py::bool_(column.integers[row] != 0);
        case integer: return checked(PyLong_FromLongLong(column.integers[row]));
        case real: return checked(PyFloat_FromDouble(column.reals[row]));
        case timestamp: return datetime_object(column.integers[row]);
        case duration: return timedelta_object(column.integers[row]);
        case text:
        case json: {
            const std::string_view value = column.texts[row];
            return checked(PyUnicode_DecodeUTF8(value.data(), std::ssize(value), nullptr));
        }
        case bytes: {
            const std::string_view value = column.texts[row];
            return checked(PyBytes_FromStringAndSize(value.data(), std::ssize(value)));
        }
        default: return py::none();
    }
}

bool append_scalar(py::handle value, columns::Arena* arena, columns::Column* column) {
    using enum columns::Kind;
    PyObject* object = value.ptr();
    switch (column->kind) {
        case boolean:
            if (!PyBool_Check(object) &&
                !std::string_view(Py_TYPE(object)->tp_name).starts_with("numpy.bool")) {
                return false;
            }
            column->integers.push_back(PyObject_IsTrue(object) == 1);
            return true;
        case integer: return append_integer(object, column);
        case real: return append_real(object, column);
        case timestamp:
            if (!PyDateTime_Check(object)) return false;
            column->integers.push_back(datetime_microseconds(object));
            return true;
        case duration:
            if (!PyDelta_Check(object)) return false;
            column->integers.push_back(timedelta_microseconds(object));
            return true;
        case text:
        case json: return append_text(object, arena, column);
        case bytes: return append_bytes(object, arena, column);
        default: return false;
    }
}

void raise_as(PyObject* type, const std::string& message) {
    PyErr_SetString(type, message.c_str());
    throw py::error_already_set();
}

}  // namespace pabal::bindings
