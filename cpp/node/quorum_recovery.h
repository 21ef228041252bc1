// Makes a stopped controller the only voter, after the disks of a majority are lost. It writes one
// snapshot, far ahead of anything that the old quorum can have reached, so the change is atomic and
// every other node replaces its metadata with it. Blocks.
#pragma once

#include <functional>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "io/ports.h"
#include "metadata/broker_config.h"
#include "node/node.h"

namespace pabal::node {

// `agrees` gets a text on what may be lost. Returns its answer.
Result<bool> recover_quorum(io::Ports& ports, const metadata::BrokerConfig& config,
                            const NodeOptions& options, const Logger& log,
                            const std::function<bool(const std::string&)>& agrees);

}  // namespace pabal::node
