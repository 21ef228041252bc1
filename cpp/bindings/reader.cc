#include "bindings/reader.h"

#include <algorithm>
#include <new>
#include <optional>
#include <utility>

#include "bindings/direct_calls.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "bindings/watched_list.h"
#include "embedded/producer.h"
#include "embedded/signal_counts.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

double seconds_until(Instant end) {
    const Duration left = std::max(Duration(), end - embedded::Producer::now());
    return static_cast<double>(left.to_nanoseconds()) / 1e9;
}

// `_core.pyi` describes the methods.
class Reader {
public:
    Reader(py::object owner, ReaderSource* source, ReaderSource::Holder holder, py::object holders)
        : owner_(std::move(owner)),
          source_(source),
          holder_(holder),
          holders_(std::move(holders)),
          list_type_(holders_.attr("list_type")),
          marks_signals_(holders_.attr("has_group").cast<bool>()) {}

    py::object quick_step() { return source_->quick_step(holder_); }
    py::object step(py::handle caller) {
        if (!source_->ask_for_more(holder_, caller)) return py::none();
        return source_->await_record(holder_, Instant::never(), [this] { mark_signals(); });
    }
    py::object begin_step(py::handle caller) {
        return py::bool_(source_->ask_for_more(holder_, caller));
    }
    py::object end_step() {
        return source_->await_record(holder_, Instant(), [this] { mark_signals(); });
    }
    py::object poll(py::handle caller, py::handle timeout, py::handle limit) {
        const Instant deadline =
            embedded::Producer::now() + duration(seconds_argument(timeout.ptr(), "timeout"));
        int overflow = 0;
        // Only a plain int takes the fast path. Python converts or refuses any other limit.
        const long most =
            PyLong_CheckExact(limit.ptr()) ? PyLong_AsLongAndOverflow(limit.ptr(), &overflow) : 0;
        if (most > 0 && !has_last_poll_failed() && source_->ask_for_more(holder_, caller)) {
            const py::list list = begin_list();
            source_->await_records(holder_, deadline, static_cast<std::size_t>(most), list,
                                   [this] { mark_signals(); });
            if (!list.empty()) return list;
        }
        return py::float_(seconds_until(deadline));
    }

    PyObject* holders() const { return holders_.ptr(); }

private:
    static PyObject* polled_name() {
        static PyObject* const name = PyUnicode_InternFromString("polled");
        return name;
    }
    bool has_last_poll_failed() const {
        const py::object polled = py::getattr(holders_, polled_name());
        return !polled.is_none() && has_failed_loop(polled);
    }
    // Returns an empty list, which replaces that of the last poll.
    py::list begin_list() {
        auto* type = reinterpret_cast<PyTypeObject*>(list_type_.ptr());
        auto list = py::reinterpret_steal<py::list>(PyType_GenericAlloc(type, 0));
        if (!list) throw py::error_already_set();
        if (type != &PyList_Type) py::setattr(holders_, polled_name(), list);
        return list;
    }
    // Calls Python only if a signal has arrived, or a handler was set.
    void mark_signals() {
        if (!marks_signals_) return;
        embedded::SignalCounts counts = embedded::count_signals();
        if (counts == marked_counts_) return;
        holders_.attr("mark_signals")();
        marked_counts_ = std::move(counts);
    }

    py::object owner_;
    ReaderSource* source_;
    ReaderSource::Holder holder_;
    py::object holders_;
    py::object list_type_;
    bool marks_signals_;
    std::optional<embedded::SignalCounts> marked_counts_;
};

struct ReaderObject {
    PyObject base;
    Reader reader;
};

PyTypeObject* reader_type = nullptr;  // Never freed.

// Calls a method with the arguments at these indexes.
template <auto method, std::size_t... indexes>
PyObject* reader_call(ReaderObject* self, [[maybe_unused]] PyObject* const* arguments,
                      Py_ssize_t count) {
    if (count != sizeof...(indexes)) {
        return PyErr_Format(PyExc_TypeError, "expected %zu arguments", sizeof...(indexes));
    }
    return guarded([&] { return (self->reader.*method)(arguments[indexes]...).release().ptr(); });
}

int reader_traverse(ReaderObject* self, visitproc visit, void* arg) {
    // The holders refer to threads, which may refer to the consumer and so form a cycle.
    Py_VISIT(self->reader.holders());
    return 0;
}

void reader_free(ReaderObject* self) {
    PyObject_GC_UnTrack(self);
    self->reader.~Reader();
    reader_type->tp_free(self);
    Py_DECREF(reader_type);
}

}  // namespace

py::object make_reader(py::object owner, ReaderSource* source, ReaderSource::Holder holder,
                       py::object holders) {
    Reader reader(std::move(owner), source, holder, std::move(holders));
    auto* made = reinterpret_cast<ReaderObject*>(PyType_GenericAlloc(reader_type, 0));
    if (made == nullptr) throw py::error_already_set();
    new (&made->reader) Reader(std::move(reader));
    return py::reinterpret_steal<py::object>(&made->base);
}

void bind_reader(py::module_& module) {
    py::class_<StepPermit>(module, "StepPermit")
        .def("grant", &StepPermit::grant)
        .def("revoke", &StepPermit::revoke)
        .def("note_sends", &StepPermit::note_sends)
        .def("expire", &StepPermit::expire)
        .def("extend",
             [](StepPermit& self, std::uint64_t ticket, double seconds) {
                 self.extend(ticket, embedded::Producer::now() + duration(seconds));
             })
        .def("seconds_left", [](const StepPermit& self, StepPermit::Holder holder) {
            return seconds_until(self.end_for(holder));
        });

    static PyMethodDef methods[] = {
        {"quick_step", erased(&reader_call<&Reader::quick_step>), METH_FASTCALL, nullptr},
        {"step", erased(&reader_call<&Reader::step, 0>), METH_FASTCALL, nullptr},
        {"begin_step", erased(&reader_call<&Reader::begin_step, 0>), METH_FASTCALL, nullptr},
        {"end_step", erased(&reader_call<&Reader::end_step>), METH_FASTCALL, nullptr},
        {"poll", erased(&reader_call<&Reader::poll, 0, 1, 2>), METH_FASTCALL, nullptr},
        {}};
    static PyType_Slot slots[] = {{Py_tp_methods, methods},
                                  {Py_tp_traverse, reinterpret_cast<void*>(reader_traverse)},
                                  {Py_tp_dealloc, reinterpret_cast<void*>(reader_free)},
                                  {}};
    static PyType_Spec spec = {
        "pabal._core.Reader", sizeof(ReaderObject), 0,
        Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC | Py_TPFLAGS_DISALLOW_INSTANTIATION, slots};
    PyObject* type = PyType_FromSpec(&spec);
    if (type == nullptr) throw py::error_already_set();
    reader_type = reinterpret_cast<PyTypeObject*>(type);
    module.attr("Reader") = py::handle(type);
}

}  // namespace pabal::bindings
