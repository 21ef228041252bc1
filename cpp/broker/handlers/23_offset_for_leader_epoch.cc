// OffsetForLeaderEpoch (KIP-101, KIP-279, KIP-320): returns the end offset of a leader epoch.
// Consumers and followers use it to find the offset at which their log diverges from the leader's.
//
// 3     the replica id
#include "broker/access.h"
#include "broker/dispatch.h"
#include "runtime/partitions/split.h"
#include "wire/offset_for_leader_epoch.h"

namespace pabal::broker {
namespace {

struct EpochQuestion {
    const wire::OffsetForLeaderEpochRequest::OffsetForLeaderPartition* requested;
    wire::OffsetForLeaderEpochResponse::EpochEndOffset* result;
};

void find_epoch_end(runtime::Partition& partition, EpochQuestion& question) {
    const auto [requested, result] = question;
    result->error_code = partition.check_leads(requested->current_leader_epoch);
    if (result->error_code != ErrorCode::none) return;
    if (const auto end = partition.end_of_epoch(requested->leader_epoch)) {
        result->leader_epoch = end->epoch;
        result->end_offset = end->end_offset;
    }
}

}  // namespace

io::Task<wire::OffsetForLeaderEpochResponse> handle_offset_for_leader_epoch(
    Context* context, RequestContext* request, wire::OffsetForLeaderEpochRequest message) {
    const Access access(context, request);
    wire::OffsetForLeaderEpochResponse response;
    runtime::Split<EpochQuestion> split(&context->partitions);
    response.topics.reserve(message.topics.size());
    for (const auto& requested_topic : message.topics) {
        auto& topic_response = response.topics.emplace_back();
        topic_response.topic = requested_topic.topic;
        topic_response.partitions.reserve(requested_topic.partitions.size());
        const Status allowed = access.check(AclResource::topic, requested_topic.topic);
        const auto* topic = context->partitions.topic(requested_topic.topic);
        for (const auto& requested : requested_topic.partitions) {
            auto& result = topic_response.partitions.emplace_back();
            result.partition = requested.partition;
            result.error_code = allowed.ok()
                                    ? split.add(topic, requested.partition, {&requested, &result})
                                    : allowed.error().code;
        }
    }
    co_await split.each(find_epoch_end);
    for (const auto& topic : response.topics)
        for (const auto& result : topic.partitions) request->failed(result.error_code);
    co_return response;
}

}  // namespace pabal::broker
