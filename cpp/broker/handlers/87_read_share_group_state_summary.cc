// ReadShareGroupStateSummary (KIP-932): returns the start offsets of share partitions.
//
// 1     the number of finished records (KIP-1226)
#include "broker/dispatch.h"
#include "broker/share_groups.h"

namespace pabal::broker {

io::Task<wire::ReadShareGroupStateSummaryResponse> handle_read_share_group_state_summary(
    Context* context, RequestContext* request, wire::ReadShareGroupStateSummaryRequest message) {
    return answer_state_calls<wire::ReadShareGroupStateSummaryResponse>(context, request,
                                                                        runtime::calls_in(message));
}

}  // namespace pabal::broker
