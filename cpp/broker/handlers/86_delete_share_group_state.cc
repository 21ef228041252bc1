// DeleteShareGroupState (KIP-932): a group's coordinator deletes the stored state of share
// partitions.
#include "broker/dispatch.h"
#include "broker/share_groups.h"

namespace pabal::broker {

io::Task<wire::DeleteShareGroupStateResponse> handle_delete_share_group_state(
    Context* context, RequestContext* request, wire::DeleteShareGroupStateRequest message) {
    return answer_state_calls<wire::DeleteShareGroupStateResponse>(context, request,
                                                                   runtime::calls_in(message));
}

}  // namespace pabal::broker
