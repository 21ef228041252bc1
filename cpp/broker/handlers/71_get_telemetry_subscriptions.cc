// GetTelemetrySubscriptions (KIP-714): tells a client which metrics to send and how often, and
// gives it an instance id if it has none.
#include "broker/dispatch.h"
#include "broker/telemetry/client_telemetry.h"

namespace pabal::broker {

io::Task<wire::GetTelemetrySubscriptionsResponse> handle_get_telemetry_subscriptions(
    Context* context, RequestContext* request, wire::GetTelemetrySubscriptionsRequest message) {
    co_return context->telemetry->subscribe(*request, message.client_instance_id);
}

}  // namespace pabal::broker
