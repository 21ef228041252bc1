// OffsetCommit: stores the committed offsets of a group.
//
// 2-4   with a retention time · 5 without it (KIP-211) · 6 leader epochs (KIP-320)
// 7     static members (KIP-345) · 9 member epochs (KIP-848) · 10 topic ids (KIP-848)
//
// Partitions that do not exist get an error each; the coordinator commits the offsets of the
// others.
#include <utility>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/offset_commits.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/offset_commit.h"

namespace pabal::broker {

io::Task<wire::OffsetCommitResponse> handle_offset_commit(Context* context, RequestContext* request,
                                                          wire::OffsetCommitRequest message) {
    const Access access(context, request);
    constexpr int first_version_with_ids = 10;
    auto response = refuse_partitions<wire::OffsetCommitResponse>(
        &message, request->version >= first_version_with_ids, access, *context->image());
    if (!message.topics.empty()) {
        auto committed = co_await context->groups.commit(std::move(message), request->version);
        merge_commit_errors(committed, &response);
    }
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) request->failed(partition.error_code);
    }
    co_return response;
}

}  // namespace pabal::broker
