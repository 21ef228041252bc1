// AddRaftVoter: makes an observer of the metadata quorum a voter (KIP-853). The leader first checks
// the controller's supported versions and waits until it has caught up.
//
// 1     whether the response waits until the change is committed (KIP-1186)
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/add_raft_voter.h"

namespace pabal::broker {

io::Task<wire::AddRaftVoterResponse> handle_add_raft_voter(Context* context,
                                                           RequestContext* request,
                                                           wire::AddRaftVoterRequest message) {
    const std::int32_t timeout_ms = message.timeout_ms;
    const int sufficient_version = message.ack_when_committed ? 0 : 1;
    auto response = co_await ask_controller<wire::AddRaftVoterResponse>(
        context, request, std::move(message), timeout_ms, sufficient_version);
    request->failed(response.error_code);
    co_return response;
}

}  // namespace pabal::broker
