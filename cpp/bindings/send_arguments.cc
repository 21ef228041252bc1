#include "bindings/send_arguments.h"

#include <algorithm>
#include <iterator>

#include "bindings/released.h"
#include "bindings/waiting.h"

namespace py = pybind11;

namespace pabal::bindings {

WallTime timestamp_argument(PyObject* given, const char* name) {
    if (PyLong_CheckExact(given)) [[likely]]
        return WallTime{integer_argument(given, name)};
    const auto milliseconds = py::reinterpret_steal<py::object>(
        call_package("timestamp", "(Os)", given, name));
    if (!milliseconds) throw py::error_already_set();
    return WallTime{milliseconds.cast<std::int64_t>()};
}

void SendArguments::intern_names() {
    std::transform(std::begin(names_), std::end(names_), interned_names_,
                   PyUnicode_InternFromString);
}

SendArguments::Position SendArguments::position_of(PyObject* name) {
    for (int position = 0; position < count_; ++position) {
        if (name == interned_names_[position]) return static_cast<Position>(position);
    }
    for (int position = 0; position < count_; ++position) {
        if (PyUnicode_CompareWithASCIIString(name, names_[position]) == 0) {
            return static_cast<Position>(position);
        }
    }
    return count_;
}

SendArguments::SendArguments(PyObject* const* args, Py_ssize_t count, PyObject* names) {
    if (count > 2) {
        throw py::type_error(
            "send() takes a topic and a value; pass key, partition, timestamp and headers as "
            "keyword arguments");
    }
    std::copy_n(args, count, given_);
    const Py_ssize_t named = names == nullptr ? 0 : PyTuple_GET_SIZE(names);
    for (Py_ssize_t index = 0; index < named; ++index) {
        PyObject* name = PyTuple_GET_ITEM(names, index);
        const Position position = position_of(name);
        if (position == count_) {
            py::list known;
            for (const char* one : names_) known.append(one);
            from_package("refuse_keyword")("Producer.send", py::handle(name), known);
        }
        if (position == count_ || position < count) {
            PyErr_Format(PyExc_TypeError, "send() got multiple values for argument %R", name);
            throw py::error_already_set();
        }
        given_[position] = args[count + index];
    }
    PyObject*& topic = given_[topic_at];
    if (topic != nullptr && !PyUnicode_Check(topic)) [[unlikely]] {
        // Borrowed: the result is the argument itself, or the name that a Topic holds for life.
        topic = from_package("named")(py::handle(topic)).ptr();
    }
    if (topic == nullptr || !PyUnicode_Check(topic)) {
        PyErr_Format(PyExc_TypeError, "send() needs the name of a topic, a str%s%.100s",
                     topic == nullptr ? "" : ", not ",
                     topic == nullptr ? "" : Py_TYPE(topic)->tp_name);
        throw py::error_already_set();
    }
}

void SendArguments::convert(const embedded::RecordAppender& appender) {
    if (!value_.take(given_[value_at], "value") || !key_.take(given_[key_at], "key")) {
        throw py::error_already_set();
    }
    record_.value = value_.view();
    record_.key = key_.view();
    record_.timestamp = given_[timestamp_at] == Py_None
                            ? appender.now()
                            : timestamp_argument(given_[timestamp_at], "timestamp");
    if (given_[partition_at] != Py_None) {
        partition_ = integer_argument(given_[partition_at], "partition");
    }
    if (given_[headers_at] != Py_None) record_.headers = headers_.convert(given_[headers_at]);
    Py_ssize_t size = 0;
    const char* name = PyUnicode_AsUTF8AndSize(given_[topic_at], &size);
    if (name == nullptr) throw py::error_already_set();
    topic_ = {name, static_cast<std::size_t>(size)};
}

std::span<const record::RecordHeader> HeadersArgument::convert(py::handle from) {
    header_pairs_ = py::reinterpret_steal<py::object>(
        PyAnyDict_Check(from.ptr())
            ? PyMapping_Items(from.ptr())
            : PySequence_Fast(from.ptr(), "headers must be a dict or pairs of a name and a value"));
    if (!header_pairs_) throw py::error_already_set();
    headers_.reserve(static_cast<std::size_t>(PySequence_Fast_GET_SIZE(header_pairs_.ptr())));
    header_values_.reserve(headers_.capacity());
    for (Py_ssize_t index = 0; index < PySequence_Fast_GET_SIZE(header_pairs_.ptr()); ++index) {
        PyObject* pair = PySequence_Fast_GET_ITEM(header_pairs_.ptr(), index);
        if (!PyTuple_Check(pair) || PyTuple_GET_SIZE(pair) != 2 ||
            !PyUnicode_Check(PyTuple_GET_ITEM(pair, 0))) {
            throw py::type_error("a header must be a pair of a str and a value");
        }
        Py_ssize_t size = 0;
        const char* name = PyUnicode_AsUTF8AndSize(PyTuple_GET_ITEM(pair, 0), &size);
        if (name == nullptr) throw py::error_already_set();
        auto& value = header_values_.emplace_back(std::make_unique<ByteArgument>());
        if (!value->take(PyTuple_GET_ITEM(pair, 1), "header value")) throw py::error_already_set();
        headers_.push_back({std::string_view(name, static_cast<std::size_t>(size)), value->view()});
    }
    return headers_;
}

}  // namespace pabal::bindings
