// A topic's configuration for the data path, parsed once when it changes. Immutable; shared by all
// partitions of the topic, and by all topics that override nothing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "log/partition_log.h"
#include "metadata/links.h"
#include "record/validation.h"

namespace pabal::metadata {
class ConfigView;
}

namespace pabal::runtime {

// The value of `leader.replication.throttled.replicas` and its counterpart for followers:
// PARTITION:BROKER,... or * (KIP-73).
struct ThrottledReplicas {
    bool all = false;
    std::vector<std::pair<PartitionIndex, BrokerId>> some;

    bool holds(PartitionIndex partition, BrokerId broker) const {
        return all ||
               std::find(some.begin(), some.end(), std::pair(partition, broker)) != some.end();
    }
};

struct TopicConfig {
    log::LogConfig log;
    record::ValidationRules rules;
    std::int32_t min_in_sync_replicas = 1;
    bool syncs_when_alone = false;  // A replica without peers acts as with flush.messages=1.
    bool allows_unclean_election = false;
    bool is_tiered = false;  // Then its logs stay closed.
    ThrottledReplicas throttled_leaders;
    ThrottledReplicas throttled_followers;
    metadata::TopicLink link;
};

// For a topic that does not exist, the defaults.
TopicConfig make_topic_config(const metadata::ConfigView& view, std::string_view topic);

}  // namespace pabal::runtime
