#include "bindings/sends.h"

#include <pybind11/stl.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/plural.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/producer.h"
#include "embedded/producer_wait.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Never freed, because threads may send while the interpreter ends.
PyObject* sends_variable = nullptr;
// Caches the last value of the variable and the native object behind it. Casting the value with
// pybind11 each time would take a fifth of the time of a send.
PyObject* last_sends_object = nullptr;
Sends* last_sends = nullptr;

// No thread is notified when a callback returns, so a wait for callbacks polls at this interval.
constexpr Duration callback_pause = Duration::milliseconds(1);

// Returns true once these records are delivered or have failed, and no callback that is still to
// run could be the one that reports a failure to the program.
bool is_settled(const embedded::BulkDelivery::Run& run) {
    const client::Delivery& delivery = *run.delivery;
    if (!delivery.done.load(std::memory_order_acquire)) return false;
    if (delivery.open_callback_count == 0 || !delivery.has_failures()) return true;
    for (std::uint32_t index = run.first; index < run.first + run.count; ++index) {
        if (delivery.outcome(index).error && !delivery.was_raised(index)) return false;
    }
    return true;
}

bool wait_until_settled(const embedded::BulkDelivery::Run& run, Instant deadline) {
    const client::Delivery& delivery = *run.delivery;
    if (!in_time(embedded::wait_for(delivery, deadline, block_until_change))) return false;
    client::RecordAccumulator& records = *delivery.accumulator;
    while (!is_settled(run)) {
        if (embedded::Producer::now() >= deadline) return false;
        const std::uint64_t seen = records.changes(records.lock());
        if (!block_until_change(records, seen, callback_pause)) throw py::error_already_set();
    }
    return true;
}

}  // namespace

bool Sends::wait(Instant deadline, std::size_t count) {
    // A copy, because other threads may add records during the wait.
    std::vector<embedded::BulkDelivery::Run> pending;
    for (const auto& run : records_.runs()) {
        if (run.position >= count || is_settled(run)) continue;
        embedded::hurry(*run.delivery);
        pending.push_back(run);
    }
    for (const auto& run : pending) {
        if (!wait_until_settled(run, deadline)) return false;
    }
    awaited_count_ = std::max(awaited_count_, count);
    return true;
}

std::optional<Error> Sends::take_error() {
    sweep(0);
    if (failed_count_ == 0) return std::nullopt;
    return Error{first_error_.code,
                 counted(std::exchange(failed_count_, 0), "record was", "records were") +
                     " not delivered: " + first_error_.message};
}

void Sends::excuse(const client::RecordAccumulator* producer) {
    records_.forget_if([&](const embedded::BulkDelivery::Run& run) {
        return run.delivery->accumulator.get() == producer &&
               run.delivery->done.load(std::memory_order_acquire);
    });
    if (failed_producer_ == producer) failed_count_ = 0;
    ++excuse_count_;
}

void Sends::sweep(std::size_t kept_count) {
    records_.forget_if([&](const embedded::BulkDelivery::Run& run) {
        const client::Delivery& delivery = *run.delivery;
        if (!delivery.done.load(std::memory_order_acquire)) return false;
        if (!delivery.has_failures()) return true;
        if (run.position >= awaited_count_ && !is_settled(run)) return false;
        if (kept_count > 0) {
            --kept_count;
            return false;
        }
        for (std::uint32_t index = run.first; index < run.first + run.count; ++index) {
            const auto& error = delivery.outcome(index).error;
            if (!error || delivery.was_raised(index)) continue;
            if (failed_count_++ == 0) {
                first_error_ = *error;
                failed_producer_ = delivery.accumulator.get();
            } else if (failed_producer_ != delivery.accumulator.get()) {
                failed_producer_ = nullptr;
            }
        }
        return true;
    });
    next_sweep_ = std::max(first_sweep, 2 * records_.runs().size());
}

Sends* current_sends() {
    PyObject* found = nullptr;
    if (PyContextVar_Get(sends_variable, Py_None, &found) != 0) throw py::error_already_set();
    auto value = py::reinterpret_steal<py::object>(found);
    if (value.is_none()) return nullptr;
    if (found != last_sends_object) {
        last_sends = value.cast<Sends*>();
        Py_XDECREF(std::exchange(last_sends_object, value.release().ptr()));
    }
    return last_sends;
}

void bind_sends(py::module_& module) {
    sends_variable = PyContextVar_New("pabal.current_sends", Py_None);
    if (sends_variable == nullptr) throw py::error_already_set();
    module.attr("current_sends") = py::handle(sends_variable);
    // A run asks for the length after each call, where pybind11's dispatch would take too long.
    const py::custom_type_setup sized([](PyHeapTypeObject* type) {
        type->as_mapping.mp_length = [](PyObject* self) {
            const auto held = reinterpret_cast<py::detail::instance*>(self)->get_value_and_holder();
            return static_cast<Py_ssize_t>(held ? held.value_ptr<Sends>()->size() : 0);
        };
    });
    py::class_<Sends>(module, "Sends", sized)
        .def(py::init<>())
        .def_property_readonly("excuse_count", &Sends::excuse_count)
        .def(
            "wait",
            [](Sends& self, double timeout, std::optional<std::size_t> mark) {
                return self.wait(embedded::Producer::now() + duration(timeout),
                                 mark.value_or(self.size()));
            },
            py::arg("timeout"), py::arg("mark") = py::none())
        .def("take_error", [](Sends& self) -> py::object {
            const auto error = self.take_error();
            if (!error) return py::none();
            const py::object error_class =
                from_package("error_class")(static_cast<int>(error->code));
            return error_class(error->message);
        });
}

}  // namespace pabal::bindings
