#include "bindings/watched_steps.h"

#include <memory>
#include <new>
#include <utility>

#include "bindings/direct_calls.h"
#include "bindings/loop_watch.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

struct WatchedSteps {
    py::object steps;
    py::object watch_object;
    py::object on_failure;  // Runs before a step that follows the failure of an earlier loop.
    LoopWatch* watch;
    std::shared_ptr<LoopWatch::Loop> loop;

    void note_step() const {
        watch->note_step(loop);
        if (watch->has_only(loop.get())) return;
        watch->retire_others(loop.get());  // Only the latest loop has a record.
        if (watch->has_failed()) on_failure();
    }
};

struct StepsObject {
    PyObject base;
    WatchedSteps state;
};

PyObject* steps_make(PyTypeObject* type, WatchedSteps state, PyFrameObject* maker) {
    state.loop = LoopWatch::make_loop(maker);
    py::object made = owned(PyType_GenericAlloc(type, 0));
    new (&reinterpret_cast<StepsObject*>(made.ptr())->state) WatchedSteps(std::move(state));
    return made.release().ptr();
}

PyObject* steps_new(PyTypeObject* type, PyObject* arguments, PyObject* /*keywords*/) {
    return guarded([&] {
        const auto given = py::reinterpret_borrow<py::tuple>(arguments);
        const py::object maker = given[3];
        return steps_make(
            type,
            {.steps = given[0],
             .watch_object = given[1],
             .on_failure = given[2],
             .watch = &given[1].cast<LoopWatch&>(),
             .loop = nullptr},
            PyFrame_Check(maker.ptr()) ? reinterpret_cast<PyFrameObject*>(maker.ptr()) : nullptr);
    });
}

// A variable may keep this object, so each `for` gets one that ends with it.
PyObject* steps_iterate(StepsObject* self) {
    return guarded([&] { return steps_make(Py_TYPE(self), self->state, PyEval_GetFrame()); });
}

PyObject* steps_next(StepsObject* self) {
    return guarded([&] {
        self->state.note_step();
        PyObject* record = PyIter_Next(self->state.steps.ptr());
        if (record == nullptr && PyErr_Occurred() == nullptr) {
            self->state.watch->retire(self->state.loop.get());
        }
        return record;
    });
}

PyObject* steps_async_next(StepsObject* self) {
    return guarded([&] {
        static PyObject* const name = PyUnicode_InternFromString("__anext__");
        self->state.note_step();
        return PyObject_CallMethodNoArgs(self->state.steps.ptr(), name);
    });
}

PyObject* steps_close(StepsObject* self, PyObject* /*unused*/) {
    return PyObject_CallMethod(self->state.steps.ptr(), "close", nullptr);
}

PyObject* steps_async_close(StepsObject* self, PyObject* /*unused*/) {
    return PyObject_CallMethod(self->state.steps.ptr(), "aclose", nullptr);
}

int steps_traverse(StepsObject* self, visitproc visit, void* arg) {
    Py_VISIT(Py_TYPE(self));
    Py_VISIT(self->state.steps.ptr());
    Py_VISIT(self->state.on_failure.ptr());
    return 0;
}

void steps_free(StepsObject* self) {
    PyTypeObject* type = Py_TYPE(self);
    PyObject_GC_UnTrack(self);
    self->state.watch->note_drop(self->state.loop.get());
    self->state.~WatchedSteps();
    type->tp_free(self);
    Py_DECREF(type);
}

// The methods have to outlive the type.
py::object steps_type(const char* name, PyMethodDef* methods, int iterate_slot, PyType_Slot next) {
    PyType_Slot slots[] = {{Py_tp_new, reinterpret_cast<void*>(steps_new)},
                           {Py_tp_methods, methods},
                           {iterate_slot, reinterpret_cast<void*>(steps_iterate)},
                           next,
                           {Py_tp_traverse, reinterpret_cast<void*>(steps_traverse)},
                           {Py_tp_dealloc, reinterpret_cast<void*>(steps_free)},
                           {}};
    PyType_Spec spec = {name, sizeof(StepsObject), 0, Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
                        slots};
    return owned(PyType_FromSpec(&spec));
}

}  // namespace

void bind_watched_steps(py::module_& module) {
    static PyMethodDef methods[] = {{"close", erased(steps_close), METH_NOARGS, nullptr}, {}};
    static PyMethodDef async_methods[] = {
        {"aclose", erased(steps_async_close), METH_NOARGS, nullptr}, {}};
    module.attr("Loop") = steps_type("pabal._core.Loop", methods, Py_tp_iter,
                                     {Py_tp_iternext, reinterpret_cast<void*>(steps_next)});
    module.attr("AsyncLoop") = steps_type("pabal._core.AsyncLoop", async_methods, Py_am_aiter,
                                          {Py_am_anext, reinterpret_cast<void*>(steps_async_next)});
}

}  // namespace pabal::bindings
