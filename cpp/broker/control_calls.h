// Requests that only a controller can answer. If the request came through a controller listener,
// this node's controller answers it. Otherwise it is forwarded to the active controller, together
// with the client's principal, host and id.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "broker/context.h"
#include "broker/refusals.h"
#include "broker/request.h"
#include "io/task.h"
#include "runtime/membership/controller_link.h"

namespace pabal::broker {

// Returns the deadline of a controller request. It is at least five seconds away, because clients
// send timeouts down to 0; Kafka completes a change that has begun, too.
inline runtime::CallContext control_call(const Context& context, std::int32_t timeout_ms) {
    constexpr std::int32_t least_timeout_ms = 5000;
    runtime::CallContext call;
    call.deadline =
        context.clock.now() + Duration::milliseconds(std::max(timeout_ms, least_timeout_ms));
    return call;
}

inline runtime::ControllerLink::Client client_of(const RequestContext& request) {
    return {request.version, request.peer->host, request.client_id, request.peer->principal};
}

// Returns the controller's response. `context` and `request` must outlive the task. A request is
// forwarded in at most `sufficient_version`, because an older controller may lack the client's.
template <class Response, class Request>
io::Task<Response> ask_controller(Context* context, RequestContext* request, Request message,
                                  std::int32_t timeout_ms,
                                  int sufficient_version = Request::max_version) {
    runtime::CallContext call = control_call(*context, timeout_ms);
    if (request->peer->role == ListenerRole::controller || !context->link) {
        call.principal = request->peer->principal;
        call.client_id = request->client_id;
        call.host = request->peer->host;
        auto response =
            co_await context->controller->answer(std::move(message), request->version, call);
        co_return response;
    }
    runtime::ControllerLink::Client client = client_of(*request);
    client.version = std::min(client.version, sufficient_version);
    Request sent = message;
    auto response = co_await context->link->forward<Response>(std::move(sent), std::move(client),
                                                              call.deadline);
    if (!response.ok()) co_return refuse<Response>(message, request->version, response.error());
    if constexpr (requires { response->throttle_time_ms; }) {
        // The controller limits the rate of changes to topics (KIP-599).
        request->throttle =
            std::max(request->throttle, Duration::milliseconds(response->throttle_time_ms));
    }
    co_return std::move(*response);
}

}  // namespace pabal::broker
