// WriteShareGroupState (KIP-932): a partition's leader stores changes of its share partitions.
//
// 1     the number of finished records, from which the lag follows (KIP-1226)
#include "broker/dispatch.h"
#include "broker/share_groups.h"

namespace pabal::broker {

io::Task<wire::WriteShareGroupStateResponse> handle_write_share_group_state(
    Context* context, RequestContext* request, wire::WriteShareGroupStateRequest message) {
    return answer_state_calls<wire::WriteShareGroupStateResponse>(context, request,
                                                                  runtime::calls_in(message));
}

}  // namespace pabal::broker
