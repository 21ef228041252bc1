#include "bindings/watched_list.h"

#include <structmember.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <new>
#include <utility>

#include "bindings/direct_calls.h"
#include "bindings/loop_watch.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

struct WatchedList {
    PyListObject list;
    LoopWatch* watch;          // Owned; null before its first use.
    unsigned long thread;      // The id of the thread that began the latest loop, or 0.
    Py_ssize_t reached_count;  // How many items the furthest loop has taken.
};

struct WatchedLoop {
    PyObject base;
    WatchedList* list;  // Null after the end.
    Py_ssize_t index;
    std::shared_ptr<LoopWatch::Loop> loop;
};

// Never freed, because threads may loop while the interpreter ends.
PyTypeObject* watched_loop_type = nullptr;
PyObject* islice_type = nullptr;

LoopWatch* watch_of(WatchedList* list) {
    if (list->watch == nullptr) list->watch = new LoopWatch();
    return list->watch;
}

PyObject* watched_list_watch(WatchedList* self, void* /*unused*/) {
    return guarded([&] {
        const py::handle owner(reinterpret_cast<PyObject*>(self));
        return py::cast(watch_of(self), py::return_value_policy::reference_internal, owner)
            .release()
            .ptr();
    });
}

PyObject* watched_list_iterate(WatchedList* self) {
    return guarded([&] {
        watch_of(self);
        self->thread = PyThread_get_thread_ident();
        auto loop = LoopWatch::make_loop(PyEval_GetFrame());
        py::object made = owned(PyType_GenericAlloc(watched_loop_type, 0));
        auto* iterator = reinterpret_cast<WatchedLoop*>(made.ptr());
        new (&iterator->loop) std::shared_ptr<LoopWatch::Loop>(std::move(loop));
        Py_INCREF(self);
        iterator->list = self;
        return made.release().ptr();
    });
}

int watched_list_traverse(WatchedList* self, visitproc visit, void* arg) {
    Py_VISIT(Py_TYPE(self));
    return PyList_Type.tp_traverse(reinterpret_cast<PyObject*>(self), visit, arg);
}

void watched_list_free(WatchedList* self) {
    PyTypeObject* type = Py_TYPE(self);
    const std::unique_ptr<LoopWatch> watch(self->watch);
    PyList_Type.tp_dealloc(reinterpret_cast<PyObject*>(self));
    Py_DECREF(type);
}

// Another loop takes this iterator over, so its steps do not make up for an earlier failure.
PyObject* watched_loop_iterate(WatchedLoop* self) {
    if (self->list != nullptr) self->list->watch->retire(self->loop.get());
    self->loop->origin = {};
    return Py_NewRef(self);
}

PyObject* watched_loop_next(WatchedLoop* self) {
    WatchedList* list = self->list;
    if (list == nullptr) return nullptr;
    if (self->index < Py_SIZE(list)) {
        return guarded([&] {
            const py::handle item = list->list.ob_item[self->index];
            auto record = py::reinterpret_borrow<py::object>(item);
            list->watch->note_step(self->loop);
            list->reached_count = std::max(list->reached_count, ++self->index);
            return record.release().ptr();
        });
    }
    list->reached_count = PY_SSIZE_T_MAX;  // Items that are appended later count as reached too.
    self->loop->has_failed = false;
    list->watch->retire(self->loop.get());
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
    if (self->list != nullptr) self->list->watch->note_drop(self->loop.get());
    self->loop.~shared_ptr();
    Py_XDECREF(self->list);
    type->tp_free(self);
    Py_DECREF(type);
}

}  // namespace

bool has_failed_loop(py::handle list) {
    const LoopWatch* watch = reinterpret_cast<WatchedList*>(list.ptr())->watch;
    return watch != nullptr && watch->has_failed();
}

void bind_watched_list(py::module_& module) {
    islice_type = py::getattr(py::module_::import("itertools"), "islice").release().ptr();
    constexpr unsigned flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC;

    static PyMethodDef loop_methods[] = {
        {"__reduce__", erased(watched_loop_reduce), METH_NOARGS, nullptr}, {}};
    static PyType_Slot loop_slots[] = {
        {Py_tp_methods, loop_methods},
        {Py_tp_iter, reinterpret_cast<void*>(watched_loop_iterate)},
        {Py_tp_iternext, reinterpret_cast<void*>(watched_loop_next)},
        {Py_tp_traverse, reinterpret_cast<void*>(watched_loop_traverse)},
        {Py_tp_dealloc, reinterpret_cast<void*>(watched_loop_free)},
        {}};
    static PyType_Spec loop_spec = {"pabal._core.WatchedLoop", sizeof(WatchedLoop), 0, flags,
                                    loop_slots};
    watched_loop_type = reinterpret_cast<PyTypeObject*>(PyType_FromSpec(&loop_spec));
    if (watched_loop_type == nullptr) throw py::error_already_set();

    static PyMemberDef members[] = {
        {"thread", T_ULONG, offsetof(WatchedList, thread), READONLY, nullptr},
        {"reached_count", T_PYSSIZET, offsetof(WatchedList, reached_count), READONLY, nullptr},
        {}};
    static PyGetSetDef properties[] = {
        {"watch", reinterpret_cast<getter>(watched_list_watch), nullptr, nullptr, nullptr}, {}};
    static PyType_Slot slots[] = {{Py_tp_base, &PyList_Type},
                                  {Py_tp_members, members},
                                  {Py_tp_getset, properties},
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
