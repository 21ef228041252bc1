// Logs who has created or deleted a topic, or changed settings, users, ACLs or quotas: one line for
// each change, without secrets. The lines come from the records, so a request that is refused or
// only validated leaves none.
#pragma once

#include <vector>

#include "base/log.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::controller {

// `log` has the fields that name the client. `before` is the image without `records`.
void log_changes(const Logger& log, const std::vector<metadata::Record>& records,
                 const metadata::ClusterImage& before);

}  // namespace pabal::controller
