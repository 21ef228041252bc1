// CreateAcls: adds ACLs (KIP-140). Those of one request take effect together.
//
// 1     prefixed patterns (KIP-290) · 3 users as resources (KIP-373)
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/create_acls.h"

namespace pabal::broker {

io::Task<wire::CreateAclsResponse> handle_create_acls(Context* context, RequestContext* request,
                                                      wire::CreateAclsRequest message) {
    const std::int32_t timeout_ms = 0;
    auto response = co_await ask_controller<wire::CreateAclsResponse>(
        context, request, std::move(message), timeout_ms);
    for (const auto& result : response.results) request->failed(result.error_code);
    co_return response;
}

}  // namespace pabal::broker
