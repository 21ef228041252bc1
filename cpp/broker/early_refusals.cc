#include "broker/early_refusals.h"

namespace pabal::broker {

void EarlyRefusals::add(const Target& target, const Rope& records, ErrorCode error) {
    constexpr std::size_t most_refusals = 4096;
    constexpr std::size_t longest_topic_name = 249;
    const auto batch = runtime::RefusedBatch::of(records.flatten().value_or(Bytes()), error);
    if (!batch || !batch->comes_again() || target.topic.size() > longest_topic_name) return;
    if (first_.size() == most_refusals) first_.erase(first_.begin());
    const Key key(batch->producer, target.partition, target.topic_id, target.topic);
    runtime::RefusedBatch& first = first_.try_emplace(key, *batch).first->second;
    if (!first.precedes(*batch)) first = *batch;
}

std::optional<runtime::RefusedBatch> EarlyRefusals::take(const Target& target, ByteView records) {
    const auto batch = runtime::RefusedBatch::of(records, ErrorCode::none);
    if (!batch) return std::nullopt;
    const auto node =
        first_.extract(Key(batch->producer, target.partition, target.topic_id, target.topic));
    return node ? std::optional(node.mapped()) : std::nullopt;
}

}  // namespace pabal::broker
