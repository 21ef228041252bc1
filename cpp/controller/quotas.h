// Sets and removes the quotas of users, client ids and addresses (KIP-546). Pure.
#pragma once

#include "controller/outcome.h"
#include "wire/alter_client_quotas.h"

namespace pabal::controller {

// The changes of each entity succeed or fail together. Unlike Kafka, the controller does not
// resolve host names; quotas that Kafka stored for them can still be removed.
Outcome<wire::AlterClientQuotasResponse> alter_quotas(const wire::AlterClientQuotasRequest& request,
                                                      const metadata::ClusterImage& image);

}  // namespace pabal::controller
