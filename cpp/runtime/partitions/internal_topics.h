// The topics that coordinators keep their state in.
#pragma once

#include <array>
#include <string_view>

namespace pabal::runtime {

struct InternalTopic {
    std::string_view name;
    std::string_view settings_prefix;  // Of the broker settings with which it is created.
};

inline constexpr std::array<InternalTopic, 3> internal_topics = {{
    {"__consumer_offsets", "offsets.topic."},
    {"__transaction_state", "transaction.state.log."},
    {"__share_group_state", "share.coordinator.state.topic."},
}};

// Returns null for other topics.
inline const InternalTopic* internal_topic(std::string_view name) {
    for (const InternalTopic& topic : internal_topics) {
        if (topic.name == name) return &topic;
    }
    return nullptr;
}

inline bool is_internal_topic(std::string_view name) {
    return internal_topic(name) != nullptr;
}

}  // namespace pabal::runtime
