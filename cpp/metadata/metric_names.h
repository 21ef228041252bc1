// The metrics port has no login, so ACLs cannot tell who may see a name there.
#pragma once

#include "metadata/broker_config.h"

namespace pabal::metadata {

// Returns whether metrics may name topics, groups and users. With ACLs, they do so only if the
// operator has asked for consumer lag, which consists of such names.
inline bool metrics_show_names(const BrokerConfig& config) {
    return config.text("authorizer.class.name").empty() ||
           config.integer("pabal.metrics.max.group.offsets") > 0;
}

}  // namespace pabal::metadata
