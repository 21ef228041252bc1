// DescribeTransactions: returns the state of the transactions of transactional ids (KIP-664).
#include "broker/dispatch.h"
#include "broker/routing.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/describe_transactions.h"

namespace pabal::broker {

io::Task<wire::DescribeTransactionsResponse> handle_describe_transactions(
    Context* context, RequestContext* request, wire::DescribeTransactionsRequest message) {
    wire::DescribeTransactionsResponse response;
    for (std::string& id : message.transactional_ids) {
        const io::ShardId shard = shard_of_transaction(*context, id);
        auto described = co_await context->transactions->siblings.call(
            shard, &runtime::TransactionCoordinator::describe, std::move(id));
        request->failed(described.error_code);
        response.transaction_states.push_back(std::move(described));
    }
    co_return response;
}

}  // namespace pabal::broker
