// Decides what becomes of an empty metadata directory. A disk that is not mounted looks the same as
// a new one, so only `NodeOptions::may_found` lets it begin a cluster. Pure.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "metadata/broker_config.h"

namespace pabal::node {

struct NodeOptions;

enum class FormatFor : std::uint8_t { founding, joining };

// Errors name the problem and the solution.
Result<FormatFor> purpose_of_empty_directory(const metadata::BrokerConfig& config,
                                             const NodeOptions& options);

// Fails if a misspelt setting forbids a new cluster.
Status check_founding(const NodeOptions& options);

// Returns true for a controller without static voters that has a bootstrap server besides the
// addresses of its own listeners. No name is looked up.
bool names_other_controllers(const metadata::BrokerConfig& config, const NodeOptions& options);

}  // namespace pabal::node
