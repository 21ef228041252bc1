#include "bindings/waiting.h"

#include <algorithm>

namespace py = pybind11;

namespace pabal::bindings {

void raise(const Error& error) {
    if (is_left_behind()) raise_unusable("");
    const py::object error_class = from_package("error_class")(static_cast<int>(error.code));
    const py::object message =
        error.message.empty() ? py::object(py::none()) : py::object(py::str(error.message));
    PyErr_SetObject(error_class.ptr(), error_class(message).ptr());
    throw py::error_already_set();
}

void raise(const embedded::AppendError& error) {
    using Kind = embedded::AppendError::Kind;
    const char* message = error.error.message.c_str();
    switch (error.kind) {
        case Kind::rejected: raise(error.error);
        case Kind::closed: raise_unusable(message);
        case Kind::invalid_argument: PyErr_SetString(PyExc_ValueError, message); break;
        case Kind::would_block: PyErr_SetString(PyExc_BlockingIOError, message); break;
        case Kind::buffer_full: PyErr_SetString(PyExc_TimeoutError, message); break;
        case Kind::interrupted: break;  // `block_until_change` has set the exception.
    }
    throw py::error_already_set();
}

void raise_unusable(const char* why) {
    if (is_left_behind()) {
        PyErr_SetNone(PyExc_SystemExit);
    } else {
        PyErr_SetString(PyExc_RuntimeError, why);
    }
    throw py::error_already_set();
}

bool block_until_change(client::RecordAccumulator& records, std::uint64_t seen, Duration limit) {
    {
        const Released released;
        records.wait(seen, std::min(between_signals, limit));
    }
    try {
        warn_of(records.options().outages.get());
    } catch (py::error_already_set& error) {
        error.restore();
        return false;
    }
    return PyErr_CheckSignals() == 0;
}

bool in_time(embedded::Waited waited) {
    if (waited == embedded::Waited::interrupted) throw py::error_already_set();
    return waited == embedded::Waited::ready;
}

double seconds_argument(PyObject* given, const char* name) {
    if (PyFloat_CheckExact(given) && PyFloat_AS_DOUBLE(given) >= 0) {
        return PyFloat_AS_DOUBLE(given);
    }
    if (PyLong_CheckExact(given)) {
        int overflow = 0;
        const long value = PyLong_AsLongAndOverflow(given, &overflow);
        if (value >= 0) return static_cast<double>(value);
    }
    PyObject* seconds = call_package("seconds", "Os", given, name);
    if (seconds == nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(seconds).cast<double>();
}

std::int64_t integer_argument(PyObject* given, const char* name) {
    if (PyLong_CheckExact(given)) [[likely]] {
        int overflow = 0;
        const long long value = PyLong_AsLongLongAndOverflow(given, &overflow);
        if (overflow == 0 && value >= 0) return value;
    }
    return from_package("whole")(py::handle(given), name).cast<std::int64_t>();
}

Duration duration(double seconds) {
    // The limit of a century avoids an overflow when the duration is added to the clock.
    constexpr double century = 100.0 * 365 * 24 * 3600;
    return Duration::nanoseconds(
        static_cast<std::int64_t>(std::clamp(seconds, 0.0, century) * 1e9));
}

}  // namespace pabal::bindings
