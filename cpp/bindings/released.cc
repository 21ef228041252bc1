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
    PyObject* result = unless_interpreter_ends([&] {
        return PyObject_Vectorcall(function.ptr(), arguments.data(),
                                   keywords ? 0 : arguments.size(), keywords.ptr());
    });
    if (result == nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(result);
}

py::object next_item(py::handle iterator) {
    PyObject* item = unless_interpreter_ends([&] { return PyIter_Next(iterator.ptr()); });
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
    PyObject* found = unless_interpreter_ends([module] { return PyImport_ImportModule(module); });
    if (found == nullptr) throw py::error_already_set();
    const auto owner = py::reinterpret_steal<py::object>(found);
    // This may run the module's __getattr__, and so import another module.
    PyObject* member = unless_interpreter_ends([&] { return PyObject_GetAttrString(found, name); });
    if (member == nullptr) throw py::error_already_set();
    return py::reinterpret_steal<py::object>(member);
}

}  // namespace pabal::bindings
