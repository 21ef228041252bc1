// DescribeTransactions: returns the state of the transactions of transactional ids (KIP-664).
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/routing.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/describe_transactions.h"

namespace pabal::broker {

io::Task<wire::DescribeTransactionsResponse> handle_describe_transactions(
    Context* context, RequestContext* request, wire::DescribeTransactionsRequest message) {
    const Access access(context, request);
    wire::DescribeTransactionsResponse response;
    for (std::string& id : message.transactional_ids) {
        if (const Status allowed = access.check(AclResource::transactional_id, id); !allowed.ok()) {
            auto& refused = response.transaction_states.emplace_back();
            refused.transactional_id = std::move(id);
            set_error(&refused, allowed.error());
            request->failed(refused.error_code);
            continue;
        }
        const io::ShardId shard = shard_of_transaction(*context, id);
        auto described = co_await context->transactions->siblings.call(
            shard, &runtime::TransactionCoordinator::describe, std::move(id));
        std::erase_if(described.topics, [&](const auto& each) {
            return !access.allows(AclResource::topic, each.topic);
        });
        request->failed(described.error_code);
        response.transaction_states.push_back(std::move(described));
    }
    co_return response;
}

}  // namespace pabal::broker
