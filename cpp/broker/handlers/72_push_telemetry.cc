// PushTelemetry (KIP-714): takes the metrics of a client.
#include "broker/dispatch.h"
#include "broker/telemetry/client_telemetry.h"

namespace pabal::broker {

io::Task<wire::PushTelemetryResponse> handle_push_telemetry(Context* context,
                                                            RequestContext* request,
                                                            wire::PushTelemetryRequest message) {
    wire::PushTelemetryResponse response;
    response.error_code = context->telemetry->push(*request, message);
    co_return response;
}

}  // namespace pabal::broker
