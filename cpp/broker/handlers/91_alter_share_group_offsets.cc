// AlterShareGroupOffsets (KIP-932): sets the start offsets of a share group without members, and
// forgets its delivery counts. Creates the group if necessary.
#include <map>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/share_groups.h"
#include "wire/alter_share_group_offsets.h"

namespace pabal::broker {

io::Task<wire::AlterShareGroupOffsetsResponse> handle_alter_share_group_offsets(
    Context* context, RequestContext* request, wire::AlterShareGroupOffsetsRequest message) {
    using Response = wire::AlterShareGroupOffsetsResponse;
    const Status valid = check_share_group(*context, message.group_id);
    if (!valid.ok()) co_return refuse<Response>(message, request->version, valid.error());
    const Access access(context, request);
    const auto image = context->image();
    Response response;
    std::map<TopicPartition, Offset> starts;
    for (const auto& named : message.topics) {
        const Status allowed = access.check(AclResource::topic, named.topic_name);
        const auto topic = allowed.ok() ? image->topic(named.topic_name) : nullptr;
        auto& answered = response.responses.emplace_back();
        answered.topic_name = named.topic_name;
        if (topic) answered.topic_id = topic->id;
        for (const auto& [index, start] : named.partitions) {
            auto& entry = answered.partitions.emplace_back();
            entry.partition_index = index;
            if (!allowed.ok()) {
                set_error(&entry, allowed.error());
            } else if (!topic || !topic->partition(index)) {
                set_error(&entry, {ErrorCode::unknown_topic_or_partition,
                                   "There is no partition " + named.topic_name + "-" +
                                       std::to_string(index.value()) + "."});
            } else if (start < share::no_start_offset) {
                set_error(&entry, {ErrorCode::invalid_request, "The start offset is negative."});
            } else {
                starts[{topic->id, index}] = start;
            }
        }
    }
    auto calls = co_await context->shares->offsets.reset(message.group_id, std::move(starts));
    if (!calls.ok()) co_return refuse<Response>(message, request->version, calls.error());
    std::map<TopicPartition, Error> failed;
    for (const share::StateCall& call : *calls) {
        if (!call.outcome.ok()) failed[call.key.partition] = call.outcome.error();
    }
    for (auto& topic : response.responses) {
        for (auto& entry : topic.partitions) {
            const auto error = failed.find({topic.topic_id, entry.partition_index});
            if (error != failed.end()) set_error(&entry, error->second);
            request->failed(entry.error_code);
        }
    }
    co_return response;
}

}  // namespace pabal::broker
