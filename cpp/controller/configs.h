// Changes the dynamic settings of topics, brokers and groups. Pure. Each resource of a request
// succeeds or fails on its own, with all its settings together.
#pragma once

#include "controller/outcome.h"
#include "metadata/broker_config.h"
#include "wire/alter_configs.h"
#include "wire/incremental_alter_configs.h"

namespace pabal::controller {

// Sets and deletes single settings, or appends to and subtracts from lists (KIP-339).
Outcome<wire::IncrementalAlterConfigsResponse> alter_configs(
    const wire::IncrementalAlterConfigsRequest& request, const metadata::BrokerConfig& config,
    const metadata::ClusterImage& image);

// Replaces all settings of a resource; settings that are not listed are deleted, except those of
// links.
Outcome<wire::AlterConfigsResponse> alter_configs(const wire::AlterConfigsRequest& request,
                                                  const metadata::BrokerConfig& config,
                                                  const metadata::ClusterImage& image);

}  // namespace pabal::controller
