// AlterClientQuotas: sets and removes quotas of users, client ids and addresses (KIP-546).
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/alter_client_quotas.h"

namespace pabal::broker {

io::Task<wire::AlterClientQuotasResponse> handle_alter_client_quotas(
    Context* context, RequestContext* request, wire::AlterClientQuotasRequest message) {
    const std::int32_t timeout_ms = 0;
    auto response = co_await ask_controller<wire::AlterClientQuotasResponse>(
        context, request, std::move(message), timeout_ms);
    for (const auto& result : response.entries) request->failed(result.error_code);
    co_return response;
}

}  // namespace pabal::broker
