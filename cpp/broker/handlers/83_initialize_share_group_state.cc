// InitializeShareGroupState (KIP-932): a group's coordinator creates or resets the stored state of
// share partitions.
#include "broker/dispatch.h"
#include "broker/share_groups.h"

namespace pabal::broker {

io::Task<wire::InitializeShareGroupStateResponse> handle_initialize_share_group_state(
    Context* context, RequestContext* request, wire::InitializeShareGroupStateRequest message) {
    return answer_state_calls<wire::InitializeShareGroupStateResponse>(context, request,
                                                                       runtime::calls_in(message));
}

}  // namespace pabal::broker
