#include <pybind11/stl.h>

#include "bindings/bind.h"
#include "bindings/released.h"
#include "bindings/waiting.h"
#include "embedded/security.h"
#include "rpc/read_only.h"
#include "security/supported.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

std::shared_ptr<rpc::Credentials> load_credentials(security::Texts settings) {
    const auto loaded = [&] {
        const Released released;
        return embedded::load_credentials(std::move(settings));
    }();
    if (!loaded.ok()) raise(loaded.error());
    return *loaded;
}

std::pair<std::string, std::string> issue_certificate(
    std::vector<std::pair<std::string, std::string>> subject, std::vector<std::string> hosts,
    std::int64_t not_before, std::int64_t not_after, std::optional<std::string> issuer) {
    const auto issued = embedded::new_certificate({subject, hosts, not_before, not_after, issuer});
    if (!issued.ok()) raise(issued.error());
    return *issued;
}

}  // namespace

void bind_security(py::module_& module) {
    module.attr("SASL_MECHANISMS") = py::tuple(py::cast(security::sasl_mechanisms));
    module.attr("KEY_STORE_TYPES") = py::tuple(py::cast(security::key_store_types));
    py::class_<rpc::Credentials, std::shared_ptr<rpc::Credentials>>(module, "Credentials")
        .def(py::init(&load_credentials), py::arg("settings"))
        .def("make_read_only", &rpc::Credentials::make_read_only)
        .def_property_readonly("is_read_only", &rpc::Credentials::is_read_only)
        .def("set_token", &rpc::Credentials::set_token, py::arg("token"), py::arg("extensions"))
        .def("set_token_problem", &rpc::Credentials::set_token_problem, py::arg("problem"));
    module.def(
        "only_reads",
        [](std::int16_t api_key) { return rpc::only_reads(static_cast<wire::ApiKey>(api_key)); },
        py::arg("api_key"));
    module.def("issue_certificate", &issue_certificate, py::arg("subject"), py::arg("hosts"),
               py::arg("not_before"), py::arg("not_after"), py::arg("issuer"));
}

}  // namespace pabal::bindings
