// ListTransactions: returns the transactional ids that this broker coordinates (KIP-664).
//
// 1     a filter for the duration (KIP-994) · 2 a pattern for the transactional ids (KIP-1152)
#include "broker/access.h"
#include "broker/dispatch.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/list_transactions.h"

namespace pabal::broker {

io::Task<wire::ListTransactionsResponse> handle_list_transactions(
    Context* context, RequestContext* request, wire::ListTransactionsRequest message) {
    const Access access(context, request);
    wire::ListTransactionsResponse response;
    const auto& coordinators = context->transactions->siblings;
    for (io::ShardId shard = 0; shard < coordinators.count(); ++shard) {
        auto part =
            co_await coordinators.call(shard, &runtime::TransactionCoordinator::list, message);
        std::erase_if(part.transaction_states, [&](const auto& state) {
            return !access.allows(AclResource::transactional_id, state.transactional_id);
        });
        if (part.error_code != ErrorCode::none) co_return part;
        response.unknown_state_filters = std::move(part.unknown_state_filters);
        for (auto& state : part.transaction_states)
            response.transaction_states.push_back(std::move(state));
    }
    co_return response;
}

}  // namespace pabal::broker
