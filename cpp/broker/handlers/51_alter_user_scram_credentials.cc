// AlterUserScramCredentials: sets and removes the SCRAM credentials of users (KIP-554). The client
// salts the password, so no broker sees it.
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/alter_user_scram_credentials.h"

namespace pabal::broker {

io::Task<wire::AlterUserScramCredentialsResponse> handle_alter_user_scram_credentials(
    Context* context, RequestContext* request, wire::AlterUserScramCredentialsRequest message) {
    const std::int32_t timeout_ms = 0;
    auto response = co_await ask_controller<wire::AlterUserScramCredentialsResponse>(
        context, request, std::move(message), timeout_ms);
    for (const auto& result : response.results) request->failed(result.error_code);
    co_return response;
}

}  // namespace pabal::broker
