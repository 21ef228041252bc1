// Envelope: contains a client's request that a broker forwards (KIP-590). The contained request is
// handled as if its client had sent it to this listener. The error NOT_CONTROLLER is set in the
// envelope's own response, so that the broker can look for the active controller without decoding
// the contained response.
#include "broker/api_rights.h"
#include "broker/dispatch.h"
#include "metadata/access_policy.h"
#include "metadata/ip_address.h"
#include "wire/envelope.h"
#include "wire/reader.h"
#include "wire/records/default_principal_data.h"

namespace pabal::broker {
namespace {

constexpr std::size_t length_bytes = 4;

std::optional<security::Principal> enclosed_principal(const std::optional<Bytes>& bytes) {
    if (!bytes) return std::nullopt;
    wire::Reader reader(*bytes);
    wire::DefaultPrincipalData data;
    if (reader.int16("version") != 0 || !decode(reader, data, 0).ok()) return std::nullopt;
    return security::Principal{data.type + ":" + data.name, data.token_authenticated};
}

}  // namespace

io::Task<wire::EnvelopeResponse> handle_envelope(Context* context, RequestContext* request,
                                                 wire::EnvelopeRequest message) {
    wire::EnvelopeResponse response;
    if (!metadata::AccessPolicy::is_loaded(*context->image())) {
        response.error_code = ErrorCode::not_controller;
        co_return response;
    }
    auto principal = enclosed_principal(message.request_principal);
    if (!principal) {
        response.error_code = ErrorCode::principal_deserialization_failure;
        co_return response;
    }
    Peer client;
    client.address = client.host = metadata::ip_address_text(message.client_host_address.view());
    client.listener_name = request->peer->listener_name;
    client.role = ListenerRole::controller;
    client.is_forwarded = true;
    client.principal = std::move(*principal);
    Dispatch::Call call;
    std::string close_because;
    const Instant received = context->clock.now();
    const bool opened =
        context->dispatch &&
        context->dispatch->open(message.request_data, &client, received, &call, &close_because);
    if (!opened || client.host.empty() ||
        !rights_of(wire::ApiKey{call.request.api_key}).forwarded) {
        response.error_code = ErrorCode::invalid_request;
        co_return response;
    }
    co_await context->dispatch->run(&call);
    request->failed(call.request.first_error);
    if (call.request.first_error == ErrorCode::not_controller) {
        response.error_code = ErrorCode::not_controller;
        co_return response;
    }
    const std::optional<Bytes> reply = call.answer.reply.flatten();
    if (!call.answer.close_because.empty() || !reply || reply->size() < length_bytes) {
        response.error_code = ErrorCode::invalid_request;
        co_return response;
    }
    response.response_data = reply->slice(length_bytes);
    co_return response;
}

}  // namespace pabal::broker
