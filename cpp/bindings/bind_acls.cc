#include <pybind11/stl.h>

#include "bindings/bind.h"
#include "embedded/access.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Reads the fields of an ACL by the names that they have in CreateAcls.
metadata::Acl acl_of(const py::handle& fields) {
    const auto number = [&](const char* name) { return fields[name].cast<std::int8_t>(); };
    const auto text = [&](const char* name) { return fields[name].cast<std::string>(); };
    return {metadata::AclResource{number("resourceType")},
            text("resourceName"),
            metadata::AclPattern{number("resourcePatternType")},
            text("principal"),
            text("host"),
            metadata::AclOperation{number("operation")},
            metadata::AclPermission{number("permissionType")}};
}

std::vector<metadata::Acl> acls_of(const py::list& all) {
    std::vector<metadata::Acl> acls;
    for (const py::handle& fields : all) acls.push_back(acl_of(fields));
    return acls;
}

// Decides for each action in `wanted` whether the `rules` allow it. An action has the same fields
// as an ACL, so Python passes it as the ACL that would allow it.
py::list decide_access(const py::list& rules, const std::string& super_users,
                       bool allows_without_acls, const py::list& wanted) {
    const std::vector<metadata::Acl> as_rules = acls_of(wanted);
    std::vector<metadata::Action> actions;
    actions.reserve(as_rules.size());
    for (const metadata::Acl& each : as_rules)
        actions.push_back(
            {each.principal, each.host, each.operation, each.resource_type, each.resource_name});
    py::list decisions;
    for (const auto& each :
         embedded::decide_access(acls_of(rules), super_users, allows_without_acls, actions))
        decisions.append(py::make_tuple(each.is_allowed, each.is_super_user, each.rules));
    return decisions;
}

}  // namespace

void bind_acls(py::module_& module) {
    module.def("decide_access", &decide_access, py::arg("rules"), py::arg("super_users"),
               py::arg("allows_without_acls"), py::arg("actions"));
}

}  // namespace pabal::bindings
