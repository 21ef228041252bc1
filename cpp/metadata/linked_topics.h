// Which topics the pattern of a link chooses. python/pabal/admin/_links/creation.py has the same
// rule for its reports.
#pragma once

#include <string_view>

#include "metadata/topic_pattern.h"

namespace pabal::metadata {

// Returns whether the pattern matches a topic, or the dead letters whose receipts the topic holds.
// Without the receipts, a redrive in the other cluster would send every letter again.
inline bool chooses(const TopicPattern& pattern, std::string_view topic) {
    constexpr std::string_view receipts = ".redriven";
    return pattern.matches(topic) ||
           (topic.ends_with(receipts) &&
            pattern.matches(topic.substr(0, topic.size() - receipts.size())));
}

}  // namespace pabal::metadata
