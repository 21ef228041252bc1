// BrokerHeartbeat: a broker reports that it is alive, its offset in the metadata log, and whether
// it wants to shut down (KIP-631). When the heartbeats' connection ends, the active controller
// checks at once whether the broker is still alive.
//
// 1     failed directories (KIP-858) · 2 cordoned directories (KIP-1066)
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/broker_heartbeat.h"

namespace pabal::broker {

io::Task<wire::BrokerHeartbeatResponse> handle_broker_heartbeat(
    Context* context, RequestContext* request, wire::BrokerHeartbeatRequest message) {
    request->peer->heartbeat_of = message.broker_id;
    request->peer->heartbeat_epoch = message.broker_epoch;
    const std::int32_t timeout_ms = 0;
    auto response = co_await ask_controller<wire::BrokerHeartbeatResponse>(
        context, request, std::move(message), timeout_ms);
    co_return response;
}

}  // namespace pabal::broker
