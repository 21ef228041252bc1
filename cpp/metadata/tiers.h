// Topics in Kafka's tiered storage (KIP-405). Their logs start in a remote store that pabal cannot
// read. If pabal named the first local segment as the start, Kafka would delete all that precedes
// it. Invariant: unknown-data-is-kept.
#pragma once

#include <string_view>

#include "metadata/cluster_image.h"

namespace pabal::metadata {

inline constexpr std::string_view tier_setting = "remote.storage.enable";

// Returns whether a topic with these settings is tiered. Only a plain `false` counts as off.
bool is_tiered(const ConfigMap& settings);
bool is_tiered(const ClusterImage& image, std::string_view topic);

}  // namespace pabal::metadata
