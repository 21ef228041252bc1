// SaslAuthenticate: carries one message of a login, and the broker's reply.
#include "broker/dispatch.h"
#include "broker/login.h"

namespace pabal::broker {

io::Task<wire::SaslAuthenticateResponse> handle_sasl_authenticate(
    Context* context, RequestContext* request, wire::SaslAuthenticateRequest message) {
    Login* login = request->peer->login;
    if (login && !login->is_complete()) co_return co_await login->step(context, message.auth_bytes);
    wire::SaslAuthenticateResponse response;
    response.error_code = ErrorCode::illegal_sasl_state;
    response.error_message =
        login ? "the client has already logged in" : "the listener does not use SASL";
    co_return response;
}

}  // namespace pabal::broker
