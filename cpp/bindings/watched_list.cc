#include "bindings/watched_list.h"

#include <structmember.h>

#include <algorithm>
#include <cstddef>

#include "bindings/direct_calls.h"
#include "bindings/loop_end.h"
#include "bindings/released.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

struct WatchedList {
    PyListObject list;
    PyObject* thread;          // The thread that began the latest loop; null before the first.
    Py_ssize_t reached_count;  // How many items the furthest loop has taken.
    bool may_have_failed;
};

struct WatchedLoop {
    PyObject base;
    WatchedList* list;  // Null after the end.
    Py_ssize_t index;
};

// Never freed, because threads may loop while the interpreter ends.
PyTypeObject* watched_loop_type = nullptr;
PyObject* islice_type = nullptr;
PyObject* threading_module = nullptr;
PyObject* current_thread_name = nullptr;
PyObject* comprehension_suffix = nullptr;

// Returns true if the running code is a generator or a comprehension.
bool may_hide_exceptions() {
    PyFrameObject* frame = PyEval_GetFrame();
    if (frame == nullptr) return false;
    PyCodeObject* code = PyFrame_GetCode(frame);
    const bool may_hide =
        (code->co_flags & (CO_GENERATOR | CO_ASYNC_GENERATOR)) != 0 ||
        PyUnicode_Tailmatch(code->co_name, comprehension_suffix, 0, PY_SSIZE_T_MAX, 1) == 1;
    Py_DECREF(code);
    return may_hide;
}

// Returns false if the method has raised an exception.
bool notify(WatchedList* list, const char* method) {
    PyObject* result = PyObject_CallMethod(reinterpret_cast<PyObject*>(list), method, nullptr);
    Py_XDECREF(result);
    return result != nullptr;
}

PyObject* watched_list_iterate(WatchedList* self) {
    PyObject* thread = PyObject_CallMethodNoArgs(threading_module, current_thread_name);
    if (thread == nullptr) return nullptr;
    Py_XSETREF(self->thread, thread);
    auto* loop = reinterpret_cast<WatchedLoop*>(PyType_GenericAlloc(watched_loop_type, 0));
    if (loop == nullptr) return nullptr;
    Py_INCREF(self);
    loop->list = self;
    return &loop->base;
}

int watched_list_traverse(WatchedList* self, visitproc visit, void* arg) {
    Py_VISIT(Py_TYPE(self));
    Py_VISIT(self->thread);
    return PyList_Type.tp_traverse(reinterpret_cast<PyObject*>(self), visit, arg);
}

void watched_list_free(WatchedList* self) {
    PyTypeObject* type = Py_TYPE(self);
    PyObject* thread = self->thread;
    PyList_Type.tp_dealloc(reinterpret_cast<PyObject*>(self));
    Py_XDECREF(thread);
    Py_DECREF(type);
}

PyObject* watched_loop_next(WatchedLoop* self) {
    WatchedList* list = self->list;
    if (list == nullptr) return nullptr;
    if (self->index == 0 && may_hide_exceptions() && !notify(list, "_note_first_step")) {
        return nullptr;
    }
    if (self->index < Py_SIZE(list)) {
        PyObject* item = list->list.ob_item[self->index++];
        list->reached_count = std::max(list->reached_count, self->index);
        return Py_NewRef(item);
    }
    list->reached_count = PY_SSIZE_T_MAX;  // Items that are appended later count as reached too.
    if (list->may_have_failed && !notify(list, "_note_last_step")) return nullptr;
    Py_CLEAR(self->list);
    return nullptr;
}

// A copy is a new loop over the same list, from the same index on.
PyObject* watched_loop_reduce(WatchedLoop* self, PyObject* /*unused*/) {
    if (self->list == nullptr) return Py_BuildValue("O(()O)", islice_type, Py_None);
    return Py_BuildValue("O(OnO)", islice_type, self->list, self->index, Py_None);
}

int watched_loop_traverse(WatchedLoop* self, visitproc visit, void* arg) {
    Py_VISIT(Py_TYPE(self));
    Py_VISIT(self->list);
    return 0;
}

void watched_loop_free(WatchedLoop* self) {
    PyTypeObject* type = Py_TYPE(self);
    PyObject_GC_UnTrack(self);
    if (self->list != nullptr)
        report_loop_end(reinterpret_cast<PyObject*>(self->list), "_note_end");
    Py_XDECREF(self->list);
    type->tp_free(self);
    Py_DECREF(type);
}

}  // namespace

bool may_have_failed(py::handle list) {
    return reinterpret_cast<WatchedList*>(list.ptr())->may_have_failed;
}

void bind_watched_list(py::module_& module) {
    comprehension_suffix = PyUnicode_InternFromString("comp>");
    islice_type = py::getattr(py::module_::import("itertools"), "islice").release().ptr();
    threading_module = py::module_::import("threading").release().ptr();
    current_thread_name = PyUnicode_InternFromString("current_thread");
    constexpr unsigned flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC;

    static PyMethodDef loop_methods[] = {
        {"__reduce__", erased(watched_loop_reduce), METH_NOARGS, nullptr}, {}};
    static PyType_Slot loop_slots[] = {
        {Py_tp_methods, loop_methods},
        {Py_tp_iter, reinterpret_cast<void*>(PyObject_SelfIter)},
        {Py_tp_iternext, reinterpret_cast<void*>(watched_loop_next)},
        {Py_tp_traverse, reinterpret_cast<void*>(watched_loop_traverse)},
        {Py_tp_dealloc, reinterpret_cast<void*>(watched_loop_free)},
        {}};
    static PyType_Spec loop_spec = {"pabal._core.WatchedLoop", sizeof(WatchedLoop), 0, flags,
                                    loop_slots};
    watched_loop_type = reinterpret_cast<PyTypeObject*>(PyType_FromSpec(&loop_spec));
    if (watched_loop_type == nullptr) throw py::error_already_set();

    static PyMemberDef members[] = {
        {"thread", T_OBJECT, offsetof(WatchedList, thread), READONLY, nullptr},
        {"reached_count", T_PYSSIZET, offsetof(WatchedList, reached_count), READONLY, nullptr},
        {"may_have_failed", T_BOOL, offsetof(WatchedList, may_have_failed), 0, nullptr},
        {}};
    static PyType_Slot slots[] = {{Py_tp_base, &PyList_Type},
                                  {Py_tp_members, members},
                                  {Py_tp_iter, reinterpret_cast<void*>(watched_list_iterate)},
                                  {Py_tp_traverse, reinterpret_cast<void*>(watched_list_traverse)},
                                  {Py_tp_clear, reinterpret_cast<void*>(PyList_Type.tp_clear)},
                                  {Py_tp_dealloc, reinterpret_cast<void*>(watched_list_free)},
                                  {}};
    static PyType_Spec spec = {"pabal._core.WatchedList", sizeof(WatchedList), 0,
                               flags | Py_TPFLAGS_BASETYPE, slots};
    PyObject* type = PyType_FromSpec(&spec);
    if (type == nullptr) throw py::error_already_set();
    module.attr("WatchedList") = py::reinterpret_steal<py::object>(type);
}

}  // namespace pabal::bindings
