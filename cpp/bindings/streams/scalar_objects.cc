#include "bindings/streams/scalar_objects.h"

#include <datetime.h>

#include <cmath>
#include <string_view>
#include <utility>

#include "bindings/released.h"
#include "columns/decimals.h"
#include "columns/timestamps.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using columns::infinite_time;
using columns::microseconds_per_day;
using columns::microseconds_per_second;

// The range of Python's dates and datetimes: the years 1 to 9999.
constexpr std::int64_t first_python_day = -719'162;
constexpr std::int64_t last_python_day = 2'932'896;
constexpr std::int64_t first_python_time = first_python_day * microseconds_per_day;
constexpr std::int64_t last_python_time = (last_python_day + 1) * microseconds_per_day - 1;

std::string_view utf8_view(PyObject* text) {
    Py_ssize_t size = 0;
    const char* data = PyUnicode_AsUTF8AndSize(text, &size);
    if (data == nullptr) throw py::error_already_set();
    return {data, static_cast<std::size_t>(size)};
}

py::object str_object(std::string_view text) {
    return checked(PyUnicode_DecodeUTF8(text.data(), std::ssize(text), nullptr));
}

std::string written_time(char* (*write)(char*, std::int64_t), std::int64_t value) {
    char text[columns::max_time_bytes];
    return {text, write(text, value)};
}

[[noreturn]] void refuse_for_python(const char* name, const std::string& value) {
    raise_as(PyExc_ValueError, "Python's " + std::string(name) + " cannot hold " + value);
}

py::object time_object(std::int64_t time) {
    if (time >= microseconds_per_day)
        refuse_for_python("time", written_time(columns::write_time, time));
    const auto second = static_cast<int>(time / microseconds_per_second);
    return checked(PyTime_FromTime(second / 3600, second / 60 % 60, second % 60,
                                   static_cast<int>(time % microseconds_per_second)));
}

py::object timedelta_object(std::int64_t microseconds) {
    const std::int64_t seconds = microseconds / microseconds_per_second;
    return checked(PyDelta_FromDSU(static_cast<int>(seconds / 86'400),
                                   static_cast<int>(seconds % 86'400),
                                   static_cast<int>(microseconds % microseconds_per_second)));
}

// The Timestamp and Timedelta of pandas derive from Python's classes, but also have nanoseconds. A
// column holds microseconds, so such a value is refused instead of being rounded.
void refuse_nanoseconds(py::handle value, const char* attribute) {
    if (py::getattr(value, attribute, py::int_(0)).equal(py::int_(0))) return;
    raise_as(PyExc_ValueError, "expected whole microseconds, got " + std::string(py::repr(value)));
}

std::int64_t timedelta_microseconds(PyObject* delta) {
    if (!PyDelta_CheckExact(delta)) refuse_nanoseconds(delta, "nanoseconds");
    std::int64_t time = std::int64_t{PyDateTime_DELTA_GET_DAYS(delta)} * 86'400 +
                        PyDateTime_DELTA_GET_SECONDS(delta);
    if (__builtin_mul_overflow(time, microseconds_per_second, &time) ||
        __builtin_add_overflow(time, PyDateTime_DELTA_GET_MICROSECONDS(delta), &time)) {
        raise_as(PyExc_OverflowError, "the timedelta does not fit in 64 bits of microseconds");
    }
    return time;
}

std::int64_t clock_microseconds(int hour, int minute, int second, int microsecond) {
    return (hour * 3600 + minute * 60 + second) * microseconds_per_second + microsecond;
}

std::int64_t time_microseconds(PyObject* time) {
    if (PyDateTime_TIME_GET_TZINFO(time) != Py_None)
        raise_as(PyExc_ValueError, "expected a time without a zone; use a datetime or a str");
    return clock_microseconds(PyDateTime_TIME_GET_HOUR(time), PyDateTime_TIME_GET_MINUTE(time),
                              PyDateTime_TIME_GET_SECOND(time),
                              PyDateTime_TIME_GET_MICROSECOND(time));
}

std::int64_t calendar_day(PyObject* date) {
    return columns::days_since_1970(
        {PyDateTime_GET_YEAR(date), PyDateTime_GET_MONTH(date), PyDateTime_GET_DAY(date)});
}

bool append_int(PyObject* value, const columns::Type& type, columns::Column* column) {
    if (!PyLong_Check(value) && !PyIndex_Check(value)) return false;
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow != 0) raise_as(PyExc_OverflowError, "the int does not fit in 64 bits");
    if (number == -1 && PyErr_Occurred() != nullptr) throw py::error_already_set();
    if ((type.form == columns::Form::int16 && !std::in_range<std::int16_t>(number)) ||
        (type.form == columns::Form::int32 && !std::in_range<std::int32_t>(number))) {
        raise_as(PyExc_OverflowError, std::to_string(number) + " is not an " + name_of(type));
    }
    column->integers.push_back(number);
    return true;
}

double real_of_number(py::handle value) {
    const double number = PyFloat_AsDouble(value.ptr());
    if (PyErr_Occurred() != nullptr) throw py::error_already_set();
    if (std::abs(number) >= 0x1p53 && PyIndex_Check(value.ptr()) &&
        !checked(PyNumber_Index(value.ptr())).equal(py::float_(number))) {
        raise_as(PyExc_ValueError, "a float would round the int " + std::string(py::str(value)) +
                                       "; use int or Decimal, or call float()");
    }
    return number;
}

bool append_float(PyObject* value, columns::Column* column) {
    if (!PyFloat_Check(value) && !PyNumber_Check(value)) return false;
    column->reals.push_back(PyFloat_Check(value) ? PyFloat_AS_DOUBLE(value)
                                                 : real_of_number(value));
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

ScalarObjects::ScalarObjects(const columns::Type& type) : type_(type) {
    using enum columns::Kind;
    if (PyDateTimeAPI == nullptr) PyDateTime_IMPORT;
    if (PyDateTimeAPI == nullptr) throw py::error_already_set();
    if (type.kind == decimal) class_ = py::module_::import("decimal").attr("Decimal");
    if (type.kind == date || type.kind == timestamp) {
        class_ = from_package(type.kind == date ? "InfiniteDate" : "InfiniteDatetime");
    }
    if (!type.zone.empty()) zone_ = imported("zoneinfo", "ZoneInfo")(type.zone);
}

py::object ScalarObjects::object(const columns::Column& column, std::size_t row) const {
    using enum columns::Kind;
    if (column.kind != type_.kind) return converted(column, row);
    switch (column.kind) {
        case boolean: return py::bool_(column.integers[row] != 0);
        case integer: return checked(PyLong_FromLongLong(column.integers[row]));
        case decimal: return class_(str_object(column.texts[row]));
        case real: return checked(PyFloat_FromDouble(column.reals[row]));
        case date: return date_object(column.integers[row]);
        case time: return time_object(column.integers[row]);
        case timestamp: return datetime_object(column.integers[row]);
        case duration: return timedelta_object(column.integers[row]);
        case text:
        case json: return str_object(column.texts[row]);
        case bytes: {
            const std::string_view value = column.texts[row];
            return checked(PyBytes_FromStringAndSize(value.data(), std::ssize(value)));
        }
        default: return py::none();
    }
}

py::object ScalarObjects::converted(const columns::Column& column, std::size_t row) const {
    using enum columns::Kind;
    py::object value;
    switch (column.kind) {
        case integer: value = py::int_(column.integers[row]); break;
        case decimal:
        case text: value = str_object(column.texts[row]); break;
        case date: value = py::str(written_time(columns::write_date, column.integers[row])); break;
        case time: value = py::str(written_time(columns::write_time, column.integers[row])); break;
        default: raise_as(PyExc_TypeError, "the column does not hold " + columns::text(type_));
    }
    columns::Arena arena;
    columns::Column wanted{.kind = type_.kind};
    if (!append(value, &arena, &wanted)) refuse(value);
    return object(wanted, 0);
}

py::object ScalarObjects::date_object(std::int64_t days) const {
    PyTypeObject* cls = PyDateTimeAPI->DateType;
    if (columns::is_infinite(days)) {
        cls = reinterpret_cast<PyTypeObject*>(class_.ptr());
        days = days < 0 ? first_python_day : last_python_day;
    } else if (days < first_python_day || days > last_python_day) {
        refuse_for_python("date", written_time(columns::write_date, days));
    }
    const columns::Date date = columns::date_of_day(days);
    return checked(PyDateTimeAPI->Date_FromDate(date.year, date.month, date.day, cls));
}

py::object ScalarObjects::datetime_object(std::int64_t timestamp) const {
    PyTypeObject* cls = PyDateTimeAPI->DateTimeType;
    const bool is_infinite = columns::is_infinite(timestamp);
    if (is_infinite) {
        cls = reinterpret_cast<PyTypeObject*>(class_.ptr());
        timestamp = timestamp < 0 ? first_python_time : last_python_time;
    } else if (timestamp < first_python_time || timestamp > last_python_time) {
        refuse_for_python("datetime", written_time(columns::write_timestamp, timestamp));
    }
    const std::int64_t rest = timestamp % microseconds_per_day;
    const columns::Date date = columns::date_of_day(timestamp / microseconds_per_day - (rest < 0));
    const std::int64_t time = rest < 0 ? rest + microseconds_per_day : rest;
    const auto second = static_cast<int>(time / microseconds_per_second);
    const py::object object = checked(PyDateTimeAPI->DateTime_FromDateAndTime(
        date.year, date.month, date.day, second / 3600, second / 60 % 60, second % 60,
        static_cast<int>(time % microseconds_per_second),
        type_.form == columns::Form::local ? Py_None : PyDateTime_TimeZone_UTC, cls));
    return zone_ && !is_infinite ? object.attr("astimezone")(zone_) : object;
}

bool ScalarObjects::append(py::handle value, columns::Arena* arena, columns::Column* column) const {
    using enum columns::Kind;
    PyObject* object = value.ptr();
    const auto add = [&](std::int64_t number) {
        column->integers.push_back(number);
        return true;
    };
    const auto add_parsed = [&] { return PyUnicode_Check(object) && add(parsed_time(object)); };
    switch (type_.kind) {
        case boolean:
            return (PyBool_Check(object) ||
                    std::string_view(Py_TYPE(object)->tp_name).starts_with("numpy.bool")) &&
                   add(PyObject_IsTrue(object) == 1);
        case integer: return append_int(object, type_, column);
        case decimal: return append_decimal(object, arena, column);
        case real: return append_float(object, column);
        case date:
            if (PyDateTime_Check(object)) return false;
            return PyDate_Check(object) ? add(days_of(object)) : add_parsed();
        case time: return PyTime_Check(object) ? add(time_microseconds(object)) : add_parsed();
        case timestamp: return PyDateTime_Check(object) ? add(timestamp_of(object)) : add_parsed();
        case duration: return PyDelta_Check(object) && add(timedelta_microseconds(object));
        case text:
        case json:
            if (!PyUnicode_Check(object)) return false;
            column->texts.push_back(arena->copy(utf8_view(object)));
            return true;
        case bytes: return append_bytes(object, arena, column);
        default: return false;
    }
}

std::int64_t ScalarObjects::days_of(PyObject* date) const {
    const std::int64_t days = calendar_day(date);
    if (!py::type::handle_of(date).is(class_)) return days;
    return days == last_python_day    ? infinite_time
           : days == first_python_day ? -infinite_time
                                      : days;
}

std::int64_t ScalarObjects::timestamp_of(PyObject* datetime) const {
    const std::int64_t local =
        calendar_day(datetime) * microseconds_per_day +
        clock_microseconds(PyDateTime_DATE_GET_HOUR(datetime), PyDateTime_DATE_GET_MINUTE(datetime),
                           PyDateTime_DATE_GET_SECOND(datetime),
                           PyDateTime_DATE_GET_MICROSECOND(datetime));
    if (py::type::handle_of(datetime).is(class_)) {
        if (local == last_python_time) return infinite_time;
        if (local == first_python_time) return -infinite_time;
    } else if (!PyDateTime_CheckExact(datetime)) {
        refuse_nanoseconds(datetime, "nanosecond");
    }
    const PyObject* zone = PyDateTime_DATE_GET_TZINFO(datetime);
    if (zone == Py_None) return local;
    if (type_.form == columns::Form::local) refuse(datetime);
    if (zone == PyDateTime_TimeZone_UTC) return local;
    const py::object offset = py::handle(datetime).attr("utcoffset")();
    return local - (PyDelta_Check(offset.ptr()) ? timedelta_microseconds(offset.ptr()) : 0);
}

std::int64_t ScalarObjects::parsed_time(PyObject* text) const {
    const std::string_view view = utf8_view(text);
    const auto time = type_.kind == columns::Kind::date   ? columns::parse_date(view)
                      : type_.kind == columns::Kind::time ? columns::parse_time(view)
                                                          : columns::parse_timestamp(view);
    const bool has_zone = view.find_first_of("Zz+-", view.find(':')) != view.npos;
    if (!time || (has_zone && type_.form == columns::Form::local)) refuse(text);
    return *time;
}

// Refuses a float: most decimal fractions, such as 0.1, have no exact binary value, and only the
// user knows how to round them.
bool ScalarObjects::append_decimal(PyObject* value, columns::Arena* arena,
                                   columns::Column* column) const {
    auto number = py::reinterpret_borrow<py::object>(value);
    if (PyIndex_Check(value) && !PyBool_Check(value)) {
        number = checked(PyNumber_Long(value));
    } else if (!PyUnicode_Check(value) && !py::isinstance(value, class_)) {
        return false;
    }
    const py::str text(number);
    const auto digits = columns::fit_decimal(arena->copy(utf8_view(text.ptr())), type_, arena);
    if (!digits) refuse(value);
    column->texts.push_back(*digits);
    return true;
}

void ScalarObjects::refuse(py::handle value) const {
    const char* zone = type_.form == columns::Form::local ? " without a zone" : "";
    raise_as(PyExc_ValueError,
             std::string(py::repr(value)) + " is not a valid " + columns::text(type_) + zone);
}

void raise_as(PyObject* type, const std::string& message) {
    PyErr_SetString(type, message.c_str());
    throw py::error_already_set();
}

}  // namespace pabal::bindings
