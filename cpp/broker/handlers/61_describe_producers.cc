// DescribeProducers: returns the active producers of this broker's replicas, and the start
// offsets of their open transactions (KIP-664).
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "runtime/partitions/split.h"
#include "wire/describe_producers.h"

namespace pabal::broker {
namespace {

using DescribedProducers = wire::DescribeProducersResponse::PartitionResponse;

void describe_producers(runtime::Partition& partition, DescribedProducers* described) {
    described->error_code = partition.unavailable();
    if (described->error_code != ErrorCode::none) return;
    for (const auto& producer : partition.log()->active_producers()) {
        auto& each = described->active_producers.emplace_back();
        each.producer_id = producer.producer;
        each.producer_epoch = producer.epoch.value();
        each.last_sequence = producer.last_sequence;
        each.last_timestamp = producer.last_timestamp;
        each.coordinator_epoch = producer.coordinator_epoch;
        each.current_txn_start_offset = producer.transaction_start.value_or(Offset(-1));
    }
}

}  // namespace

io::Task<wire::DescribeProducersResponse> handle_describe_producers(
    Context* context, RequestContext* request, wire::DescribeProducersRequest message) {
    const Access access(context, request);
    wire::DescribeProducersResponse response;
    runtime::Split<DescribedProducers*> split(&context->partitions);
    response.topics.reserve(message.topics.size());
    for (const auto& topic : message.topics) {
        auto& described_topic = response.topics.emplace_back();
        described_topic.name = topic.name;
        described_topic.partitions.reserve(topic.partition_indexes.size());
        const Status allowed = access.check(AclResource::topic, topic.name);
        const auto* hosted = context->partitions.topic(topic.name);
        for (const PartitionIndex index : topic.partition_indexes) {
            auto& described = described_topic.partitions.emplace_back();
            described.partition_index = index;
            if (allowed.ok()) {
                described.error_code = split.add(hosted, index, &described);
            } else {
                set_error(&described, allowed.error());
            }
        }
    }
    co_await split.each(describe_producers);
    for (const auto& topic : response.topics)
        for (const auto& result : topic.partitions) request->failed(result.error_code);
    co_return response;
}

}  // namespace pabal::broker
