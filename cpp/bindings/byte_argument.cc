#include "bindings/byte_argument.h"

#include <string_view>

#include "bindings/direct_calls.h"
#include "bindings/json_encoder.h"
#include "bindings/released.h"

namespace pabal::bindings {
namespace {

bool take_buffer(PyObject* from, Py_buffer* buffer, std::optional<ByteView>* view) {
    if (PyObject_GetBuffer(from, buffer, PyBUF_ND) != 0) return false;
    *view = ByteView(static_cast<const std::uint8_t*>(buffer->buf),
                     static_cast<std::size_t>(buffer->len));
    return true;
}

}  // namespace

bool ByteArgument::take_other(PyObject* from, const char* what) {
    if (PyUnicode_Check(from)) {
        Py_ssize_t size = 0;
        const char* text = PyUnicode_AsUTF8AndSize(from, &size);
        if (text == nullptr) return false;
        view_ =
            ByteView(reinterpret_cast<const std::uint8_t*>(text), static_cast<std::size_t>(size));
        return true;
    }
    if (PyObject_CheckBuffer(from)) {
        if (!take_buffer(from, &buffer_, &view_)) return false;
        // A buffer without dimensions is a number of numpy, and taken like other numbers.
        if (buffer_.ndim > 0) return true;
    }
    const bool is_key = std::string_view(what) == "key";
    const bool is_value = std::string_view(what) == "value";
    if (is_key || (is_value && PyAnyDict_Check(from))) {
        encoded_ = pybind11::reinterpret_steal<pybind11::object>(
            is_key ? call_package("sent_key", "(O)", from)
                   : guarded([&] { return sent_json(from).release().ptr(); }));
        view_.reset();
        return encoded_ && take(encoded_.ptr(), what);
    }
    if (std::string_view(what) == "header value") {
        PyErr_Format(PyExc_TypeError, "a %s must be bytes, str, a buffer or None, not %.100s", what,
                     Py_TYPE(from)->tp_name);
        return false;
    }
    PyErr_Format(PyExc_TypeError,
                 "a %s must be bytes, str, a buffer or None, not %.100s%s; for other objects, pass "
                 "a %s_serializer, as in cluster.producer(%s_serializer=\"json\")",
                 what, Py_TYPE(from)->tp_name, is_value ? "; a dict is sent as JSON" : "", what,
                 what);
    return false;
}

}  // namespace pabal::bindings
