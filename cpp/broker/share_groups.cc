#include "broker/share_groups.h"

namespace pabal::broker {

io::Task<void> serve_state_calls(Context* context, RequestContext* request,
                                 std::vector<share::StateCall>* calls) {
    const Status enabled = check_share_feature(*context);
    runtime::ShareCoordinator::Calls all;
    for (share::StateCall& call : *calls) {
        call.outcome = enabled;
        all.push_back(&call);
    }
    if (enabled.ok()) co_await context->shares->coordinator.serve(std::move(all));
    for (const share::StateCall& call : *calls) {
        if (!call.outcome.ok()) request->failed(call.outcome.error().code);
    }
}

}  // namespace pabal::broker
