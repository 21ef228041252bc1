// Cordoned log directories (KIP-1066): those that get no new replicas, so that a disk or a broker
// can be emptied. A broker reports them to the controller, which stores them with its registration.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"

namespace pabal::metadata {

inline constexpr std::string_view cordon_setting = "cordoned.log.dirs";
inline constexpr std::int16_t cordoned_directories_level = 30;  // 4.3-IV0

// Returns the log directories that a value of the setting names. Error: INVALID_CONFIG.
Result<std::vector<std::string>> cordoned_paths(const BrokerConfig& config, std::string_view value);
// Returns whether the setting, as it is now, names this log directory of this broker.
bool is_cordoned(const BrokerConfig& config, const ClusterImage& image, const std::string& path);
// Returns whether all directories of a registered broker are cordoned. The value `*` counts at
// once, and also for a broker that is down.
bool is_cordoned(const ClusterImage& image, BrokerId broker);

}  // namespace pabal::metadata
