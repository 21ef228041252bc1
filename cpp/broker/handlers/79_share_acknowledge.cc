// ShareAcknowledge (KIP-932): accepts, releases or rejects records that a member of a share group
// holds, and closes its session. The response waits until the share coordinator has committed them.
//
// 2     renewal of locks (KIP-1222)
#include "broker/dispatch.h"
#include "broker/share_request.h"
#include "wire/share_acknowledge.h"

namespace pabal::broker {

io::Task<wire::ShareAcknowledgeResponse> handle_share_acknowledge(
    Context* context, RequestContext* request, wire::ShareAcknowledgeRequest message) {
    wire::ShareAcknowledgeResponse response;
    ShareRequest shared(context, request);
    const Status begun = shared.begin(message, false);
    if (!begun.ok()) {
        tell(begun, &response.error_code, &response.error_message);
        co_return response;
    }
    co_await shared.acknowledge();
    if (message.share_session_epoch == closing_share_epoch)
        context->share_sessions->close(shared.session());
    response.acquisition_lock_timeout_ms = shared.lock_duration_ms();
    for (const auto& [id, part] : shared.parts()) {
        const Status& outcome = part.acknowledged;
        auto& entry = shared.add_entry(part, outcome.ok() ? ErrorCode::none : outcome.error().code,
                                       &response);
        tell(outcome, &entry.error_code, &entry.error_message);
    }
    co_return response;
}

}  // namespace pabal::broker
