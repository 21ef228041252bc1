// The rules for topic names.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace pabal::controller {

inline constexpr std::string_view cluster_metadata_topic = "__cluster_metadata";

// Checks that the name has 1 to 249 characters of A-Z a-z 0-9 . _ - and is not "." or "..".
// INVALID_TOPIC_EXCEPTION describes the problem.
Status check_topic_name(std::string_view name);
// Returns the name with '.' replaced by '_'. Metric names do not distinguish the two, so topics
// with the same result must not coexist.
std::string collision_name(std::string_view name);

}  // namespace pabal::controller
