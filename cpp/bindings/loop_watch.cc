#include "bindings/loop_watch.h"

#include <algorithm>
#include <cstddef>
#include <unordered_set>
#include <utility>

#include "bindings/direct_calls.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// These are never freed, because threads may loop while the interpreter ends.
auto* const watches_with_loops = new std::unordered_set<LoopWatch*>();
PyObject* monitor_code = nullptr;  // Turns on the events of a code object.

// The `StopIteration` with which an awaited coroutine has just returned. Only compared.
const PyObject* thrown_return = nullptr;

// A `for` makes its first step at most this many bytes of code after it has made its iterator. No
// instruction that could give the iterator to other code fits in between.
constexpr int first_step_distance = 4;

// A frame keeps its code alive.
py::handle code_of(PyFrameObject* frame) {
    PyCodeObject* code = PyFrame_GetCode(frame);
    Py_DECREF(code);
    return reinterpret_cast<PyObject*>(code);
}

// The caller of a running function keeps its frame alive.
PyFrameObject* caller_of(PyFrameObject* frame) {
    PyFrameObject* caller = PyFrame_GetBack(frame);
    Py_XDECREF(caller);
    return caller;
}

bool is_generator(py::handle code) {
    const int flags = reinterpret_cast<PyCodeObject*>(code.ptr())->co_flags;
    return (flags & (CO_GENERATOR | CO_ASYNC_GENERATOR)) != 0;
}

// Returns true if the code makes the steps of its caller's loop.
bool passes_records_on(py::handle code) {
    // The names of code objects are interned.
    static PyObject* const next = PyUnicode_InternFromString("__next__");
    static PyObject* const async_next = PyUnicode_InternFromString("__anext__");
    const PyObject* name = reinterpret_cast<PyCodeObject*>(code.ptr())->co_name;
    return is_generator(code) || name == next || name == async_next;
}

LoopWatch::Place place_of(PyFrameObject* frame) {
    const py::handle code = code_of(frame);
    return {.frame = frame,
            .code = py::reinterpret_borrow<py::object>(code),
            .instruction = PyFrame_GetLasti(frame),
            .passes_records_on = passes_records_on(code)};
}

// Returns true if Python raises this exception in the frame to end an iteration or an `await`.
bool is_normal_end(PyObject* error, PyFrameObject* frame, py::handle code) {
    if (PyErr_GivenExceptionMatches(error, PyExc_StopAsyncIteration) != 0) return true;
    if (PyErr_GivenExceptionMatches(error, PyExc_GeneratorExit) != 0) {
        return passes_records_on(code);
    }
    if (PyErr_GivenExceptionMatches(error, PyExc_StopIteration) == 0) return false;
    if (std::exchange(thrown_return, nullptr) == error || passes_records_on(code)) return true;
    // One that ends an inner `for` gets no entry for this frame.
    const auto traceback = py::reinterpret_steal<py::object>(PyException_GetTraceback(error));
    return !traceback || reinterpret_cast<PyTracebackObject*>(traceback.ptr())->tb_frame != frame;
}

// The callbacks of `sys.monitoring` get a code object, an instruction and the exception.
PyObject* monitor_raise(PyObject* /*module*/, PyObject* const* arguments, Py_ssize_t count) {
    PyFrameObject* frame = PyEval_GetFrame();
    if (count == 3 && PyCode_Check(arguments[0]) && PyExceptionInstance_Check(arguments[2]) &&
        frame != nullptr && !is_normal_end(arguments[2], frame, arguments[0])) {
        LoopWatch::note_exception(frame, arguments[0]);
    }
    Py_RETURN_NONE;
}

PyObject* monitor_throw(PyObject* /*module*/, PyObject* const* arguments, Py_ssize_t count) {
    const bool is_return =
        count == 3 && PyErr_GivenExceptionMatches(arguments[2], PyExc_StopIteration) != 0;
    thrown_return = is_return ? arguments[2] : nullptr;
    Py_RETURN_NONE;
}

}  // namespace

LoopWatch::~LoopWatch() {
    if (has_loops()) watches_with_loops->erase(this);
}

std::shared_ptr<LoopWatch::Loop> LoopWatch::make_loop(PyFrameObject* maker) {
    auto loop = std::make_shared<Loop>();
    if (maker != nullptr) loop->origin = place_of(maker);
    return loop;
}

// Each step looks at the callers again, because another function may take an iterator over.
void LoopWatch::note_callers(const std::shared_ptr<Loop>& loop) {
    std::vector<Place>& steps = loop->steps;
    std::size_t depth = 0;
    for (PyFrameObject* frame = PyEval_GetFrame(); frame != nullptr; frame = caller_of(frame)) {
        if (const py::handle code = code_of(frame);
            depth == steps.size() || !steps[depth].code.is(code)) {
            owned(PyObject_CallOneArg(monitor_code, code.ptr()));
            if (steps.empty()) add(loop);
            steps.resize(depth);
            steps.push_back(place_of(frame));
        }
        Place& step = steps[depth++];
        step.frame = frame;
        step.instruction = PyFrame_GetLasti(frame);
        if (!step.passes_records_on) break;
    }
    if (depth == 0) return;
    if (depth < steps.size()) steps.resize(depth);
    const Place& first = steps.front();
    const int distance = first.instruction - loop->origin.instruction;
    loop->has_fixed_step = !first.passes_records_on && first.frame == loop->origin.frame &&
                           first.code.is(loop->origin.code) && distance > 0 &&
                           distance <= first_step_distance;
}

void LoopWatch::watch_callers_of_generator() {
    const auto loop = make_loop(nullptr);
    for (PyFrameObject* frame = PyEval_GetFrame(); frame != nullptr; frame = caller_of(frame)) {
        if (!loop->steps.empty() || is_generator(code_of(frame))) {
            loop->steps.push_back(place_of(frame));
            owned(PyObject_CallOneArg(monitor_code, loop->steps.back().code.ptr()));
        }
    }
    if (!loop->steps.empty()) add(loop);
}

void LoopWatch::add(const std::shared_ptr<Loop>& loop) {
    loops_.push_back(loop);
    watches_with_loops->insert(this);
}

template <class Predicate>
void LoopWatch::retire_if(Predicate is_over) {
    const std::size_t count = std::erase_if(loops_, [&](const std::shared_ptr<Loop>& loop) {
        if (!is_over(loop.get())) return false;
        has_retired_failure_ |= std::exchange(loop->has_failed, false);
        loop->steps.clear();
        loop->has_fixed_step = false;
        return true;
    });
    if (count > 0 && loops_.empty()) watches_with_loops->erase(this);
}

void LoopWatch::retire(Loop* loop) {
    retire_if([&](const Loop* one) { return one == loop; });
}

void LoopWatch::retire_others(const Loop* loop) {
    if (loops_.size() > 1) retire_if([&](const Loop* one) { return one != loop; });
}

void LoopWatch::note_drop(Loop* loop) {
    if (loop->steps.empty()) return;
    // The last dropped loop stays, because its exception may be on the way; see `note_exception`.
    retire_if([](const Loop* one) { return one->is_dropped; });
    loop->is_dropped = true;
}

bool LoopWatch::has_failed() const {
    return has_retired_failure_ || std::ranges::any_of(loops_, &Loop::has_failed);
}

bool LoopWatch::has_failed_for_good() const {
    return has_retired_failure_ || std::ranges::any_of(loops_, [](const auto& loop) {
               return loop->has_failed && loop->is_dropped;
           });
}

void LoopWatch::clear_failures() {
    has_retired_failure_ = false;
    for (const auto& loop : loops_) loop->has_failed = false;
}

py::list LoopWatch::failed_steps() const {
    py::list steps;
    for (const auto& loop : loops_) {
        if (!loop->has_failed || loop->is_dropped) continue;
        for (const Place& step : loop->steps) {
            const Place& origin = loop->origin;
            const bool is_maker = origin.frame == step.frame && origin.code.is(step.code);
            steps.append(py::make_tuple(reinterpret_cast<std::uintptr_t>(step.frame), step.code,
                                        step.instruction, is_maker ? origin.instruction : -1));
        }
    }
    return steps;
}

void LoopWatch::excuse(std::uintptr_t frame, int instruction) {
    const auto is_named = [&](const Place& step) {
        return reinterpret_cast<std::uintptr_t>(step.frame) == frame &&
               step.instruction == instruction;
    };
    for (const auto& loop : loops_) {
        if (!loop->is_dropped && std::ranges::any_of(loop->steps, is_named)) {
            loop->has_failed = false;
        }
    }
}

void LoopWatch::note_exception(PyFrameObject* frame, PyObject* code) {
    const int instruction = PyFrame_GetLasti(frame);
    for (const LoopWatch* watch : *watches_with_loops) {
        for (const auto& loop : watch->loops_) {
            // A call such as `list(map(work, consumer))` drops the iterator before it raises.
            loop->has_failed |= std::ranges::any_of(loop->steps, [&](const Place& step) {
                return step.frame == frame && step.code.ptr() == code &&
                       (!loop->is_dropped || step.instruction == instruction);
            });
        }
    }
}

void bind_loop_watch(py::module_& module) {
    py::class_<LoopWatch>(module, "LoopWatch")
        .def(py::init<>())
        .def_property_readonly("has_loops", &LoopWatch::has_loops)
        .def_property_readonly("has_failed", &LoopWatch::has_failed)
        .def_property_readonly("has_failed_for_good", &LoopWatch::has_failed_for_good)
        .def("clear_failures", &LoopWatch::clear_failures)
        .def("failed_steps", &LoopWatch::failed_steps)
        .def("excuse", &LoopWatch::excuse)
        .def("watch_callers_of_generator", &LoopWatch::watch_callers_of_generator);
    module.def("monitor_loops_with",
               [](py::object function) { Py_XSETREF(monitor_code, function.release().ptr()); });
    static PyMethodDef callbacks[] = {
        {"monitor_raise", erased(monitor_raise), METH_FASTCALL, nullptr},
        {"monitor_throw", erased(monitor_throw), METH_FASTCALL, nullptr},
        {}};
    if (PyModule_AddFunctions(module.ptr(), callbacks) != 0) throw py::error_already_set();
}

}  // namespace pabal::bindings
