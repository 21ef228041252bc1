// DescribeShareGroupOffsets (KIP-932): returns the start offsets of share groups, in some
// partitions or in all that they have state for.
//
// 1     the lag (KIP-1226)
//
// With is_extended, it also counts the unfinished records that the logs have lost.
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/share_groups.h"
#include "wire/describe_share_group_offsets.h"

namespace pabal::broker {
namespace {

using AskedShareGroup =
    wire::DescribeShareGroupOffsetsRequest::DescribeShareGroupOffsetsRequestGroup;
using ShareGroupOffsets =
    wire::DescribeShareGroupOffsetsResponse::DescribeShareGroupOffsetsResponseGroup;

auto& add_share_offset(const std::string& name, const TopicPartition& partition,
                       ShareGroupOffsets* group) {
    if (group->topics.empty() || group->topics.back().topic_name != name)
        group->topics.push_back({name, partition.topic, {}});
    auto& entry = group->topics.back().partitions.emplace_back();
    entry.partition_index = partition.partition;
    entry.start_offset = share::no_start_offset;
    return entry;
}

io::Task<Result<ShareGroupOffsets>> share_offsets_of(Context* context, const Access* access,
                                                     AskedShareGroup asked, bool is_extended) {
    const auto image = context->image();
    ShareGroupOffsets described;
    std::optional<std::vector<TopicPartition>> partitions;
    if (asked.topics) {
        partitions.emplace();
        for (const auto& named : *asked.topics) {
            const Status allowed = access->check(AclResource::topic, named.topic_name);
            const auto topic = allowed.ok() ? image->topic(named.topic_name) : nullptr;
            for (const PartitionIndex index : named.partitions) {
                if (topic) {
                    partitions->push_back({topic->id, index});
                    continue;
                }
                auto& entry = add_share_offset(named.topic_name, {TopicId(), index}, &described);
                if (!allowed.ok()) set_error(&entry, allowed.error());
            }
        }
    }
    auto standings = co_await ask_share_offsets(context, &runtime::ShareOffsets::describe,
                                                asked.group_id, partitions);
    if (!standings.ok()) co_return standings.error();
    for (const runtime::ShareOffsets::Standing& each : *standings) {
        const auto topic = image->topic(each.partition.topic);
        if (!topic || !access->allows(AclResource::topic, topic->name)) continue;
        auto& entry = add_share_offset(topic->name, each.partition, &described);
        entry.start_offset = each.start;
        entry.leader_epoch = each.leader_epoch;
        entry.lag = each.lag;
        if (is_extended) share::deletions_to_wire(each.deletions, &entry);
        if (!each.outcome.ok()) set_error(&entry, each.outcome.error());
    }
    co_return described;
}

}  // namespace

io::Task<wire::DescribeShareGroupOffsetsResponse> handle_describe_share_group_offsets(
    Context* context, RequestContext* request, wire::DescribeShareGroupOffsetsRequest message) {
    const Access access(context, request);
    wire::DescribeShareGroupOffsetsResponse response;
    for (const AskedShareGroup& asked : message.groups) {
        Status status = access.check(AclResource::group, asked.group_id);
        if (status.ok()) status = check_share_feature(*context);
        ShareGroupOffsets described;
        if (status.ok()) {
            auto found = co_await share_offsets_of(context, &access, asked, message.is_extended);
            if (found.ok()) {
                described = std::move(*found);
            } else {
                status = found.error();
            }
        }
        if (!status.ok()) set_error(&described, status.error());
        described.group_id = asked.group_id;
        request->failed(described.error_code);
        response.groups.push_back(std::move(described));
    }
    co_return response;
}

}  // namespace pabal::broker
