#include "bindings/delivery_future.h"

#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "bindings/direct_calls.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/producer.h"
#include "embedded/producer_wait.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using client::Delivery;
using client::RecordAccumulator;

struct Future {
    PyObject_HEAD std::shared_ptr<Delivery> delivery;
    std::int64_t timestamp;
    std::uint32_t index;  // Position in the delivery.
};

PyTypeObject* future_type = nullptr;
PyTypeObject* metadata_type = nullptr;

Future* as_future(PyObject* object) {
    return reinterpret_cast<Future*>(object);
}

struct Callback {
    py::object future;
    py::object action;
    bool is_users = false;
};

// The callbacks of all producers, by delivery. Only Python threads use them, which can run in
// parallel if there is no interpreter lock.
struct Callbacks {
    std::mutex mutex;
    std::unordered_map<const Delivery*, std::vector<Callback>> waiting;
    std::unordered_map<const RecordAccumulator*, py::object> hooks;
};
Callbacks& callbacks() {
    // Never destroyed, because it is still used while the interpreter ends.
    static auto* all = new Callbacks;
    return *all;
}

void call(const Callback& callback) {
    PyObject* result = PyObject_CallOneArg(callback.action.ptr(), callback.future.ptr());
    if (callback.is_users) --as_future(callback.future.ptr())->delivery->open_callback_count;
    if (result == nullptr) {
        PyErr_WriteUnraisable(callback.action.ptr());
    } else {
        Py_DECREF(result);
    }
}

// Returns the error of the delivery, once it has ended.
const std::optional<Error>& error_of(const Future& future) {
    return future.delivery->outcome(future.index).error;
}

py::object exception_of(const Future& future) {
    const auto& error = error_of(future);
    if (!error) return py::none();
    try {
        raise(*error);
    } catch (py::error_already_set& raised) {
        return raised.value();
    }
}

// Notes that the program gets the record's error, so that a consumer's commit may pass it.
void note_handled(const Future& future) {
    future.delivery->note_raised(future.index, 1);
}

py::object metadata_of(const Future& future) {
    const Delivery& delivery = *future.delivery;
    const std::int64_t append_time = delivery.outcome(future.index).append_time.milliseconds;
    const std::int64_t timestamp = append_time >= 0 ? append_time : future.timestamp;
    auto made = py::reinterpret_steal<py::object>(PyStructSequence_New(metadata_type));
    if (!made) throw py::error_already_set();
    PyObject* fields[] = {
        PyUnicode_FromStringAndSize(delivery.topic->data(),
                                    static_cast<Py_ssize_t>(delivery.topic->size())),
        PyLong_FromLong(delivery.partition.value()),
        PyLong_FromLongLong(delivery.offset(future.index)), PyLong_FromLongLong(timestamp)};
    for (Py_ssize_t index = 0; index < 4; ++index) {
        PyStructSequence_SetItem(made.ptr(), index, fields[index]);
    }
    if (PyErr_Occurred()) throw py::error_already_set();
    return made;
}

Instant deadline_of(PyObject* timeout) {
    if (timeout == nullptr || timeout == Py_None) return Instant::never();
    return embedded::Producer::now() + duration(seconds_argument(timeout, "timeout"));
}

// Waits for the delivery of the record's batch. Raises TimeoutError if it takes too long.
void await(Future* self, PyObject* timeout) {
    const Delivery& delivery = *self->delivery;
    if (delivery.done.load(std::memory_order_acquire)) return;
    if (in_time(embedded::wait_for(delivery, deadline_of(timeout), block_until_change))) return;
    raise_timeout(*delivery.accumulator->options().outages,
                  "the record to " + *delivery.topic + "-" +
                      std::to_string(delivery.partition.value()) + " was not acknowledged in time");
}

PyObject* timeout_argument(PyObject* const* args, Py_ssize_t count, PyObject* names,
                           const char* function) {
    const Py_ssize_t named = names == nullptr ? 0 : PyTuple_GET_SIZE(names);
    if (count + named > 1 ||
        (named == 1 && PyUnicode_CompareWithASCIIString(PyTuple_GET_ITEM(names, 0), "timeout"))) {
        PyErr_Format(PyExc_TypeError, "%s() takes one argument, timeout", function);
        throw py::error_already_set();
    }
    return count + named == 1 ? args[0] : nullptr;
}

PyObject* future_result(PyObject* self, PyObject* const* args, Py_ssize_t count, PyObject* names) {
    return guarded([&] {
        await(as_future(self), timeout_argument(args, count, names, "result"));
        if (const auto& error = error_of(*as_future(self))) {
            note_handled(*as_future(self));
            raise(*error);
        }
        return metadata_of(*as_future(self)).release().ptr();
    });
}

PyObject* future_exception(PyObject* self, PyObject* const* args, Py_ssize_t count,
                           PyObject* names) {
    return guarded([&]() -> PyObject* {
        await(as_future(self), timeout_argument(args, count, names, "exception"));
        if (error_of(*as_future(self))) note_handled(*as_future(self));
        return exception_of(*as_future(self)).release().ptr();
    });
}

PyObject* future_done(PyObject* self, PyObject*) {
    return PyBool_FromLong(as_future(self)->delivery->done.load(std::memory_order_acquire));
}

PyObject* future_hurry(PyObject* self, PyObject*) {
    embedded::hurry(*as_future(self)->delivery);
    Py_RETURN_NONE;
}

PyObject* watch_future(PyObject* self, PyObject* action, bool is_users) {
    return guarded([&]() -> PyObject* {
        if (!PyCallable_Check(action)) {
            PyErr_Format(PyExc_TypeError, "a callback must be callable, not %.100s",
                         Py_TYPE(action)->tp_name);
            return nullptr;
        }
        Callback callback{py::reinterpret_borrow<py::object>(self),
                          py::reinterpret_borrow<py::object>(action), is_users};
        Delivery* delivery = as_future(self)->delivery.get();
        if (is_users) ++delivery->open_callback_count;
        RecordAccumulator& accumulator = *delivery->accumulator;
        py::object hook;
        bool ended = false;
        {
            const std::lock_guard guard(callbacks().mutex);
            const auto lock = accumulator.lock();
            ended = delivery->done.load(std::memory_order_acquire);
            if (!ended) {
                callbacks().waiting[delivery].push_back(callback);
                delivery->watched = true;
                const auto found = callbacks().hooks.find(&accumulator);
                if (found != callbacks().hooks.end()) {
                    hook = std::move(found->second);
                    callbacks().hooks.erase(found);
                }
            }
        }
        if (ended) call(callback);
        if (hook) hook();
        Py_RETURN_NONE;
    });
}

PyObject* future_add_done_callback(PyObject* self, PyObject* action) {
    return watch_future(self, action, true);
}

Future& checked_future(py::handle object) {
    if (Py_TYPE(object.ptr()) != future_type) throw py::type_error("expected a DeliveryFuture");
    return *as_future(object.ptr());
}

PyObject* batch_id(PyObject*, PyObject* future) {
    return guarded([&] { return PyLong_FromVoidPtr(checked_future(future).delivery.get()); });
}

PyObject* delivered_position(PyObject*, PyObject* object) {
    return guarded([&] {
        Future& future = checked_future(object);
        await(&future, nullptr);
        return error_of(future) ? Py_NewRef(Py_None) : metadata_of(future).release().ptr();
    });
}

// pabal's own uses of a future, which hand no error to the program.
void bind_observers(py::module_& module) {
    // An event loop calls these for each record.
    static PyMethodDef functions[] = {
        {"batch_id", batch_id, METH_O, "Equal for the futures that end together, while they live."},
        {"delivered_position", delivered_position, METH_O, "The result; None if it has failed."},
        {nullptr, nullptr, 0, nullptr}};
    if (PyModule_AddFunctions(module.ptr(), functions) != 0) throw py::error_already_set();
    module.def("watch_delivery", [](py::handle future, py::handle action) {
        checked_future(future);
        if (!py::reinterpret_steal<py::object>(watch_future(future.ptr(), action.ptr(), false))) {
            throw py::error_already_set();
        }
    });
    // For callbacks that an event loop runs.
    module.def("count_open_callbacks", [](py::handle future, int change) {
        checked_future(future).delivery->open_callback_count += change;
    });
    module.def("delivery_error", [](py::handle object) {
        Future& future = checked_future(object);
        await(&future, nullptr);
        return exception_of(future);
    });
}

PyObject* future_reduce(PyObject*, PyObject*) {
    PyErr_SetString(PyExc_TypeError,
                    "a delivery future cannot be pickled: it waits for a producer of this "
                    "process; pass its result()");
    return nullptr;
}

PyObject* future_repr(PyObject* self) {
    const Delivery& delivery = *as_future(self)->delivery;
    const char* state = "pending";
    if (delivery.done.load(std::memory_order_acquire)) {
        state = error_of(*as_future(self)) ? "failed" : "delivered";
    }
    return PyUnicode_FromFormat("<pabal.DeliveryFuture %s-%d %s>", delivery.topic->c_str(),
                                static_cast<int>(delivery.partition.value()), state);
}

void future_free(PyObject* self) {
    PyTypeObject* type = Py_TYPE(self);
    as_future(self)->delivery.~shared_ptr();
    type->tp_free(self);
    Py_DECREF(type);
}

PyObject* future_topic(PyObject* self, void*) {
    const std::string& topic = *as_future(self)->delivery->topic;
    return PyUnicode_FromStringAndSize(topic.data(), static_cast<Py_ssize_t>(topic.size()));
}

PyObject* future_partition(PyObject* self, void*) {
    return PyLong_FromLong(as_future(self)->delivery->partition.value());
}

}  // namespace

PyObject* make_future(std::shared_ptr<Delivery> delivery, std::uint32_t index,
                      std::int64_t timestamp) {
    PyObject* made = future_type->tp_alloc(future_type, 0);
    if (made == nullptr) return nullptr;
    new (&as_future(made)->delivery) std::shared_ptr<Delivery>(std::move(delivery));
    as_future(made)->index = index;
    as_future(made)->timestamp = timestamp;
    return made;
}

void set_callback_hook(const RecordAccumulator* accumulator, py::object hook) {
    const std::lock_guard guard(callbacks().mutex);
    callbacks().hooks[accumulator] = std::move(hook);
}

void forget_callback_hook(const RecordAccumulator* accumulator) {
    py::object hook;
    const std::lock_guard guard(callbacks().mutex);
    const auto found = callbacks().hooks.find(accumulator);
    if (found == callbacks().hooks.end()) return;
    hook = std::move(found->second);
    callbacks().hooks.erase(found);
}

void run_callbacks(RecordAccumulator& accumulator) {
    std::vector<std::shared_ptr<Delivery>> ended;
    {
        const auto lock = accumulator.lock();
        ended = accumulator.take_ended(lock);
    }
    for (const auto& delivery : ended) {
        std::vector<Callback> ready;
        {
            const std::lock_guard guard(callbacks().mutex);
            const auto found = callbacks().waiting.find(delivery.get());
            if (found == callbacks().waiting.end()) continue;
            ready = std::move(found->second);
            callbacks().waiting.erase(found);
        }
        for (const Callback& callback : ready) call(callback);
    }
}

void bind_delivery_future(py::module_& module) {
    static PyStructSequence_Field fields[] = {{"topic", "The topic's name."},
                                              {"partition", "The partition's number."},
                                              {"offset", "The record's offset; -1 with acks=0."},
                                              {"timestamp", "Milliseconds since 1970, as stored."},
                                              {nullptr, nullptr}};
    static PyStructSequence_Desc description = {"pabal.RecordMetadata",
                                                "The position of a delivered record.", fields, 4};
    metadata_type = PyStructSequence_NewType(&description);
    if (metadata_type == nullptr) throw py::error_already_set();
    module.attr("RecordMetadata") = py::handle(reinterpret_cast<PyObject*>(metadata_type));

    static PyMethodDef methods[] = {
        {"result", erased(future_result), METH_FASTCALL | METH_KEYWORDS,
         "result($self, timeout=None)\n--\n\nWait for the delivery. Returns the record's "
         "RecordMetadata, or raises the error of the delivery."},
        {"get", erased(future_result), METH_FASTCALL | METH_KEYWORDS,
         "get($self, timeout=None)\n--\n\nThe same as result(), under its name in Java and "
         "kafka-python."},
        {"exception", erased(future_exception), METH_FASTCALL | METH_KEYWORDS,
         "exception($self, timeout=None)\n--\n\nWait for the delivery. Returns its error, or "
         "None."},
        {"done", future_done, METH_NOARGS,
         "done($self)\n--\n\nWhether the delivery has succeeded or failed."},
        {"hurry", future_hurry, METH_NOARGS,
         "hurry($self)\n--\n\nSend the record's batch now instead of after linger_ms, without "
         "waiting for it."},
        {"add_done_callback", future_add_done_callback, METH_O,
         "add_done_callback($self, action, /)\n--\n\nCall action(future) when the delivery has "
         "succeeded or failed; at once if it already has."},
        {"__reduce__", future_reduce, METH_NOARGS, nullptr},
        {nullptr, nullptr, 0, nullptr}};
    static PyGetSetDef members[] = {
        {"topic", future_topic, nullptr, "The topic's name.", nullptr},
        {"partition", future_partition, nullptr, "The partition's number.", nullptr},
        {nullptr, nullptr, nullptr, nullptr, nullptr}};
    static PyType_Slot slots[] = {{Py_tp_dealloc, reinterpret_cast<void*>(future_free)},
                                  {Py_tp_repr, reinterpret_cast<void*>(future_repr)},
                                  {Py_tp_methods, methods},
                                  {Py_tp_getset, members},
                                  {Py_tp_doc, const_cast<char*>("The delivery of one record.")},
                                  {0, nullptr}};
    static PyType_Spec spec = {"pabal.DeliveryFuture", sizeof(Future), 0,
                               Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, slots};
    PyObject* type = PyType_FromSpec(&spec);
    if (type == nullptr) throw py::error_already_set();
    future_type = reinterpret_cast<PyTypeObject*>(type);
    module.attr("DeliveryFuture") = py::reinterpret_steal<py::object>(type);
    Py_INCREF(type);  // Never freed, because `make_future` uses it.
    bind_observers(module);
}

}  // namespace pabal::bindings
