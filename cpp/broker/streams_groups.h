// What the handlers of streams groups (KIP-1071) check before they ask the coordinator.
#pragma once

#include "base/result.h"
#include "broker/context.h"
#include "metadata/cluster_image.h"
#include "metadata/features.h"

namespace pabal::broker {

// Older brokers ignore the records of streams groups, so a cluster has to enable them.
inline Status check_streams_feature(const Context& context) {
    if (context.image()->feature(metadata::streams_feature) > 0) return Status();
    return Error{
        ErrorCode::unsupported_version,
        "Streams groups are disabled in this cluster; raise the feature streams.version to 1."};
}

}  // namespace pabal::broker
