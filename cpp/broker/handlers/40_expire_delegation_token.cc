// ExpireDelegationToken: sets the time at which a token expires, or removes it (KIP-48).
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/expire_delegation_token.h"

namespace pabal::broker {

io::Task<wire::ExpireDelegationTokenResponse> handle_expire_delegation_token(
    Context* context, RequestContext* request, wire::ExpireDelegationTokenRequest message) {
    const std::int32_t timeout_ms = 0;
    return ask_controller<wire::ExpireDelegationTokenResponse>(context, request, std::move(message),
                                                               timeout_ms);
}

}  // namespace pabal::broker
