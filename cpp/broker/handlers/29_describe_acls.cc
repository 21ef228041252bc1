// DescribeAcls: lists the ACLs that match a filter, grouped by resource (KIP-140).
//
// 1     prefixed patterns (KIP-290) · 3 users as resources (KIP-373)
#include <algorithm>
#include <tuple>

#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "controller/acls.h"
#include "wire/describe_acls.h"

namespace pabal::broker {
namespace {

wire::DescribeAclsResponse describe_acls(const metadata::AclFilter& filter,
                                         const metadata::Acls& acls) {
    std::vector<const metadata::Acl*> matching;
    for (const auto& [id, acl] : acls.by_id())
        if (filter.matches(*acl)) matching.push_back(acl.get());
    std::sort(matching.begin(), matching.end(), [](auto* a, auto* b) { return *a < *b; });
    const auto resource_of = [](const metadata::Acl* acl) {
        return std::tie(acl->resource_type, acl->resource_name, acl->pattern_type);
    };
    wire::DescribeAclsResponse response;
    const metadata::Acl* previous = nullptr;
    for (const metadata::Acl* acl : matching) {
        if (!previous || resource_of(previous) != resource_of(acl)) {
            auto& resource = response.resources.emplace_back();
            resource.resource_type = static_cast<std::int8_t>(acl->resource_type);
            resource.resource_name = acl->resource_name;
            resource.pattern_type = static_cast<std::int8_t>(acl->pattern_type);
        }
        response.resources.back().acls.push_back({acl->principal, acl->host,
                                                  static_cast<std::int8_t>(acl->operation),
                                                  static_cast<std::int8_t>(acl->permission_type)});
        previous = acl;
    }
    return response;
}

}  // namespace

io::Task<wire::DescribeAclsResponse> handle_describe_acls(Context* context, RequestContext* request,
                                                          wire::DescribeAclsRequest message) {
    const Status enabled = controller::check_acls_enabled(context->config);
    if (!enabled.ok())
        co_return refuse<wire::DescribeAclsResponse>(message, request->version, enabled.error());
    co_return describe_acls(controller::acl_filter(message), context->image()->acls());
}

}  // namespace pabal::broker
