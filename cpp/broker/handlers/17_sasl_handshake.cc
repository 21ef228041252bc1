// SaslHandshake: chooses the mechanism of a login, or starts to repeat it (KIP-368).
#include "broker/dispatch.h"
#include "broker/login.h"

namespace pabal::broker {

io::Task<wire::SaslHandshakeResponse> handle_sasl_handshake(Context* context,
                                                            RequestContext* request,
                                                            wire::SaslHandshakeRequest message) {
    Login* login = request->peer->login;
    if (login) co_return login->choose(context, message.mechanism, request->version);
    wire::SaslHandshakeResponse response;
    response.error_code = ErrorCode::illegal_sasl_state;
    co_return response;
}

}  // namespace pabal::broker
