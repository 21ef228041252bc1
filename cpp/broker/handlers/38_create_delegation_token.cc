// CreateDelegationToken: issues a token with which clients log in as its owner (KIP-48).
//
// 3     tokens for other owners (KIP-373)
#include "broker/access.h"
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "controller/tokens.h"
#include "wire/create_delegation_token.h"

namespace pabal::broker {

io::Task<wire::CreateDelegationTokenResponse> handle_create_delegation_token(
    Context* context, RequestContext* request, wire::CreateDelegationTokenRequest message) {
    const Access access(context, request);
    const security::Principal& caller = request->peer->principal;
    const security::Principal owner = controller::token_owner(message, caller);
    ErrorCode error = controller::check_token_caller(caller, context->config);
    if (error == ErrorCode::none && owner.text != caller.text &&
        !access.check(AclResource::user, owner.text).ok())
        error = ErrorCode::delegation_token_authorization_failed;
    auto response = controller::token_response(owner, caller, error);
    if (error == ErrorCode::none) {
        const std::int32_t timeout_ms = 0;
        response = co_await ask_controller<wire::CreateDelegationTokenResponse>(
            context, request, std::move(message), timeout_ms);
    }
    if (request->version < 3) {
        response.token_requester_principal_type.clear();
        response.token_requester_principal_name.clear();
    }
    co_return response;
}

}  // namespace pabal::broker
