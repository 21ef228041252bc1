// The committed offsets of a broker's groups, collected for one scrape of the metrics. It takes
// whole groups until one does not fit. The shards fill it one after the other.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"

namespace pabal::runtime {

struct ListedOffsets {
    std::string topic;
    std::vector<std::pair<PartitionIndex, Offset>> partitions;
};
using OffsetsByGroup = std::map<std::string, std::vector<ListedOffsets>>;

class OffsetListing {
public:
    explicit OffsetListing(std::size_t max_offset_count) : room_(max_offset_count) {}

    // Does nothing if the group is listed already. Returns the room that it needs.
    std::size_t add(const std::string& group, const std::vector<ListedOffsets>& topics) {
        if (topics.empty() || groups_.contains(group)) return 0;
        std::size_t needed = 0;
        for (const ListedOffsets& listed : topics) needed += listed.partitions.size();
        needed *= 1 + (group.size() / long_id_bytes);
        is_truncated_ |= needed > room_;
        if (is_truncated_) return needed;
        room_ -= needed;
        groups_.emplace(group, topics);
        return needed;
    }

    bool is_truncated() const { return is_truncated_; }
    const OffsetsByGroup& groups() const { return groups_; }

private:
    // Each line of the metrics repeats the group id, so the offsets of longer ones count more.
    static constexpr std::size_t long_id_bytes = 256;

    OffsetsByGroup groups_;
    std::size_t room_;
    bool is_truncated_ = false;
};

}  // namespace pabal::runtime
