// The batches of one connection that were refused before they reached a partition: the broker did
// not have the partition yet, or a fault was injected. The producer's next batch takes the refusal
// along to the partition, which keeps the order (runtime/partitions/refused_batches.h).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "base/rope.h"
#include "runtime/partitions/refused_batches.h"

namespace pabal::broker {

class EarlyRefusals {
public:
    // A partition as the request names it: the topic has a name or an id.
    struct Target {
        std::string_view topic;
        TopicId topic_id;
        PartitionIndex partition;
    };

    bool empty() const { return first_.empty(); }
    void add(const Target& target, const Rope& records, ErrorCode error);
    // Removes and returns the first refused batch of the producer of `records`.
    std::optional<runtime::RefusedBatch> take(const Target& target, ByteView records);

private:
    using Key = std::tuple<ProducerId, PartitionIndex, TopicId, std::string>;

    std::map<Key, runtime::RefusedBatch> first_;
};

}  // namespace pabal::broker
