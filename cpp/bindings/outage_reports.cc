#include "bindings/outage_reports.h"

#include <memory>

#include "bindings/module.h"
#include "bindings/waiting.h"
#include "embedded/producer.h"

namespace py = pybind11;

namespace pabal::bindings {

void warn_of(client::Outages* outages) {
    const Instant now = embedded::Producer::now();
    const auto warning = outages->take_warning(now);
    if (warning && !is_interpreter_ending()) outages->events().warn("retrying: " + *warning);
    if (is_left_behind()) return;
    for (const auto& [is_warning, message] : outages->events().take(now)) {
        // Routine events have a logger of their own, which programs with many clients turn down.
        const char* name = is_warning ? "pabal" : "pabal.client";
        const py::object log = py::module_::import("logging").attr("getLogger")(name);
        // A broker's message need not be valid UTF-8.
        const py::object line = py::bytes(message).attr("decode")("utf-8", "replace");
        log.attr(is_warning ? "warning" : "info")("%s", line);
    }
}

void raise_timeout(const client::Outages& outages, std::string message) {
    const std::string explained = outages.explain(std::move(message), embedded::Producer::now());
    PyErr_SetString(PyExc_TimeoutError, explained.c_str());
    throw py::error_already_set();
}

void bind_outages(py::module_& module) {
    using client::Outages;
    py::class_<Outages, std::shared_ptr<Outages>>(module, "Outages")
        .def("warn", &warn_of)
        .def("report",
             [](Outages& self, std::string failure) {
                 self.events().warn(std::move(failure));
                 warn_of(&self);
             })
        .def_property_readonly("error_count",
                               [](Outages& self) { return self.events().error_count(); })
        .def_property_readonly("reconnection_count", &Outages::reconnection_count)
        .def("explain",
             [](const Outages& self, std::string message) {
                 return self.explain(std::move(message), embedded::Producer::now());
             })
        .def("check_addresses", [](const Outages& self, double seconds) {
            const auto error = self.misconfiguration(duration(seconds), embedded::Producer::now());
            if (error) raise(*error);
        });
}

}  // namespace pabal::bindings
