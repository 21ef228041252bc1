// RenewDelegationToken: extends the validity of a token, up to its maximum lifetime (KIP-48).
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/renew_delegation_token.h"

namespace pabal::broker {

io::Task<wire::RenewDelegationTokenResponse> handle_renew_delegation_token(
    Context* context, RequestContext* request, wire::RenewDelegationTokenRequest message) {
    const std::int32_t timeout_ms = 0;
    return ask_controller<wire::RenewDelegationTokenResponse>(context, request, std::move(message),
                                                              timeout_ms);
}

}  // namespace pabal::broker
