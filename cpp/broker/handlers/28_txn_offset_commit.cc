// TxnOffsetCommit: stores committed offsets of a group as part of a transaction. They take effect
// when the transaction is committed (KIP-98).
//
// 2     leader epochs (KIP-320) · 3 the group's member (KIP-447) · 4 TRANSACTION_ABORTABLE
// 5     adds the group's partition to the transaction (KIP-890)
// 6     topic ids, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-1319)
//
// Partitions that do not exist get an error each. The group coordinator stores the offsets of the
// others, after verifying that the group's partition is part of the transaction.
#include <utility>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/offset_commits.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/txn_offset_commit.h"

namespace pabal::broker {
namespace {

constexpr int first_version_with_ids = 6;

// Replaces errors that clients of this version do not know.
ErrorCode error_for_version(ErrorCode error, int version) {
    constexpr int first_version_with_loading = 2;
    constexpr int first_version_with_abortable = 4;
    if ((error == ErrorCode::group_id_not_found || error == ErrorCode::stale_member_epoch) &&
        version < first_version_with_ids)
        return ErrorCode::illegal_generation;
    if (error == ErrorCode::transaction_abortable && version < first_version_with_abortable)
        return ErrorCode::invalid_txn_state;
    // If the transaction coordinator cannot be reached, clients retry after this error.
    if (error == ErrorCode::network_exception) error = ErrorCode::coordinator_load_in_progress;
    if (error == ErrorCode::coordinator_load_in_progress && version < first_version_with_loading)
        return ErrorCode::coordinator_not_available;
    return error;
}

}  // namespace

io::Task<wire::TxnOffsetCommitResponse> handle_txn_offset_commit(
    Context* context, RequestContext* request, wire::TxnOffsetCommitRequest message) {
    const Access access(context, request);
    const int version = request->version;
    auto response = refuse_partitions<wire::TxnOffsetCommitResponse>(
        &message, version >= first_version_with_ids, access, *context->image());
    if (message.topics.empty()) co_return response;

    const runtime::CoordinatorLog::Producer producer{message.producer_id, message.producer_epoch};
    std::string group = message.group_id;
    auto place = co_await context->groups.participant(std::move(group), producer);
    ErrorCode error = message.group_id.empty() ? ErrorCode::invalid_group_id : place.error;
    constexpr int first_version_that_adds = 5;
    const bool adds = version >= first_version_that_adds;
    if (error == ErrorCode::none && !place.open && (adds || context->transactions->verifies())) {
        const std::string topic(runtime::group_topic);
        transaction::Partitions partitions;
        partitions[topic].insert(place.partition);
        transaction::Producer transactional{message.transactional_id, message.producer_id,
                                            message.producer_epoch};
        auto errors = co_await context->transactions->take_part(std::move(transactional),
                                                                std::move(partitions), !adds);
        error = errors.at({topic, place.partition});
    }
    if (error == ErrorCode::none) {
        auto committed =
            co_await context->groups.commit_in_transaction(std::move(message), place.markers);
        merge_commit_errors(committed, &response);
    }
    for (auto& topic : response.topics) {
        for (auto& partition : topic.partitions) {
            if (partition.error_code == ErrorCode::none) partition.error_code = error;
            partition.error_code = error_for_version(partition.error_code, version);
            request->failed(partition.error_code);
        }
    }
    co_return response;
}

}  // namespace pabal::broker
