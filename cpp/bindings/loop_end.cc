#include "bindings/loop_end.h"

#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

struct LoopEnd {
    PyObject base;
    PyObject* callback;
};

PyObject* loop_end_new(PyTypeObject* type, PyObject* arguments, PyObject* /*keywords*/) {
    PyObject* callback = nullptr;
    if (PyArg_ParseTuple(arguments, "O:LoopEnd", &callback) == 0) return nullptr;
    auto* self = reinterpret_cast<LoopEnd*>(PyType_GenericAlloc(type, 0));
    if (self == nullptr) return nullptr;
    self->callback = Py_NewRef(callback);
    return &self->base;
}

void loop_end_free(LoopEnd* self) {
    PyTypeObject* type = Py_TYPE(&self->base);
    report_loop_end(self->callback, "__call__");
    Py_DECREF(self->callback);
    type->tp_free(self);
    Py_DECREF(type);
}

}  // namespace

void report_loop_end(PyObject* receiver, const char* method) {
    if (Py_IsInitialized() == 0) return;
    PyObject* type = nullptr;
    PyObject* error = nullptr;
    PyObject* traceback = nullptr;
    PyErr_Fetch(&type, &error, &traceback);
    PyObject* result = PyObject_CallMethod(receiver, method, "O", type == nullptr ? Py_None : type);
    if (result == nullptr) PyErr_WriteUnraisable(receiver);
    Py_XDECREF(result);
    PyErr_Restore(type, error, traceback);
}

void bind_loop_end(py::module_& module) {
    static PyType_Slot slots[] = {{Py_tp_new, reinterpret_cast<void*>(loop_end_new)},
                                  {Py_tp_dealloc, reinterpret_cast<void*>(loop_end_free)},
                                  {}};
    static PyType_Spec spec = {"pabal._core.LoopEnd", sizeof(LoopEnd), 0, Py_TPFLAGS_DEFAULT,
                               slots};
    PyObject* type = PyType_FromSpec(&spec);
    if (type == nullptr) throw py::error_already_set();
    module.attr("LoopEnd") = py::reinterpret_steal<py::object>(type);
}

}  // namespace pabal::bindings
