#include "bindings/released.h"

#include <pybind11/eval.h>

#include <atomic>

namespace py = pybind11;

namespace pabal::bindings {
namespace {

std::atomic<unsigned long> ending_thread{0};

}  // namespace

void begin_interpreter_end() {
    ending_thread.store(PyThread_get_thread_ident());
}

bool is_interpreter_ending() {
    return ending_thread.load() != 0;
}

bool is_left_behind() {
    const unsigned long ending = ending_thread.load();
    return ending != 0 && ending != PyThread_get_thread_ident();
}

py::object call_python(py::handle function, std::span<PyObject* const> arguments,
                       py::handle keywords) {
    PyObject* result = PyObject_Vectorcall(function.ptr(), arguments.data(),
                                           keywords ? 0 : arguments.size(), keywords.ptr());
    if (result == nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(result);
}

py::object next_item(py::handle iterator) {
    PyObject* item = PyIter_Next(iterator.ptr());
    if (item == nullptr && PyErr_Occurred() != nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(item);
}

void let_python_run() {
    static PyObject* empty_function = nullptr;  // Never freed.
    if (empty_function == nullptr) {
        empty_function = py::eval("lambda: None", py::dict()).release().ptr();
    }
    call_python(empty_function, {});
}

py::object imported(const char* module, const char* name) {
    return py::module_::import(module).attr(name);
}

}  // namespace pabal::bindings
