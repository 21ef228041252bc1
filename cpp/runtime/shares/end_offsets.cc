#include "runtime/shares/end_offsets.h"

#include <optional>

#include "runtime/coordinators/broker_calls.h"
#include "runtime/partitions/split.h"
#include "wire/list_offsets.h"

namespace pabal::runtime {
namespace {

io::Task<void> add_own_ends(ShareContext* context, std::vector<TopicPartition> partitions,
                            EndOffsets* ends) {
    using Ends = Split<std::optional<Offset>>;
    Ends split(context->partitions);
    for (const TopicPartition& each : partitions)
        split.add(context->partitions->topic(each.topic), each.partition, std::nullopt);
    Ends::Visit look = [](Partition& partition, std::optional<Offset>& end) {
        if (partition.leads() && partition.end_is_known() == ErrorCode::none)
            end = partition.high_watermark();
    };
    co_await split.each(look);
    for (const Ends::Part& part : split.parts()) {
        if (part.item) (*ends)[part.id] = *part.item;
    }
}

io::Task<void> add_ends_of(ShareContext* context, BrokerId leader,
                           std::vector<TopicPartition> partitions, EndOffsets* ends) {
    constexpr std::int64_t latest = -1;
    const auto image = context->partitions->image();
    Result<io::Address> address = address_of(leader, *image, *context->config);
    if (!address.ok()) co_return;
    wire::ListOffsetsRequest request;
    request.replica_id = no_broker;
    for (const TopicPartition& each : partitions) {
        const auto topic = image->topic(each.topic);
        if (!topic) continue;
        if (request.topics.empty() || request.topics.back().name != topic->name)
            request.topics.emplace_back().name = topic->name;
        request.topics.back().partitions.push_back({each.partition, no_leader_epoch, latest});
    }
    const Instant deadline = context->clock().now() + Duration::seconds(2);
    auto response = co_await context->peers->call<wire::ListOffsetsResponse>(
        std::move(*address), Purpose::end_offsets, std::move(request), deadline, leader);
    if (!response.ok()) co_return;
    for (const auto& answered : response->topics) {
        const auto topic = image->topic(answered.name);
        for (const auto& partition : answered.partitions) {
            if (topic && partition.error_code == ErrorCode::none)
                (*ends)[{topic->id, partition.partition_index}] = partition.offset;
        }
    }
}

}  // namespace

io::Task<EndOffsets> end_offsets(ShareContext* context, std::vector<TopicPartition> partitions) {
    std::map<BrokerId, std::set<TopicPartition>> by_leader;
    for (const TopicPartition& each : partitions) {
        const auto topic = context->image().topic(each.topic);
        if (const auto* known = topic ? topic->partition(each.partition) : nullptr)
            by_leader[known->leader].insert(each);
    }
    EndOffsets ends;
    for (const auto& led : by_leader) {
        std::vector<TopicPartition> asked(led.second.begin(), led.second.end());
        io::Task<void> asking = led.first == context->config->node_id()
                                    ? add_own_ends(context, std::move(asked), &ends)
                                    : add_ends_of(context, led.first, std::move(asked), &ends);
        co_await asking;
    }
    co_return ends;
}

}  // namespace pabal::runtime
