// DeleteAcls: removes the ACLs that match filters, all at once, and lists them (KIP-140).
//
// 1     prefixed patterns (KIP-290) · 3 users as resources (KIP-373)
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/delete_acls.h"

namespace pabal::broker {

io::Task<wire::DeleteAclsResponse> handle_delete_acls(Context* context, RequestContext* request,
                                                      wire::DeleteAclsRequest message) {
    const std::int32_t timeout_ms = 0;
    auto response = co_await ask_controller<wire::DeleteAclsResponse>(
        context, request, std::move(message), timeout_ms);
    for (const auto& result : response.filter_results) request->failed(result.error_code);
    co_return response;
}

}  // namespace pabal::broker
