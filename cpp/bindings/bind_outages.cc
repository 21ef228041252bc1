#include <memory>
#include <string>
#include <utility>

#include "bindings/bind.h"
#include "bindings/outage_reports.h"
#include "bindings/waiting.h"
#include "embedded/producer.h"

namespace py = pybind11;

namespace pabal::bindings {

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
