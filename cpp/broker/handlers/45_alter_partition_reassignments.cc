// AlterPartitionReassignments: starts, replaces and cancels reassignments of partitions to other
// brokers (KIP-455). Brokers forward the request to the active controller.
//
// 1     an option that forbids changes of the replication factor (KIP-860)
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/alter_partition_reassignments.h"

namespace pabal::broker {

io::Task<wire::AlterPartitionReassignmentsResponse> handle_alter_partition_reassignments(
    Context* context, RequestContext* request, wire::AlterPartitionReassignmentsRequest message) {
    const std::int32_t timeout_ms = message.timeout_ms;
    const int sufficient_version = message.allow_replication_factor_change ? 0 : 1;
    auto response = co_await ask_controller<wire::AlterPartitionReassignmentsResponse>(
        context, request, std::move(message), timeout_ms, sufficient_version);
    request->failed(response.error_code);
    for (const auto& topic : response.responses)
        for (const auto& partition : topic.partitions) request->failed(partition.error_code);
    co_return response;
}

}  // namespace pabal::broker
