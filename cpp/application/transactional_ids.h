// The transactional ids of an application: one for each thread of each instance.
#pragma once

#include <string>
#include <vector>

#include "application/assignor.h"
#include "base/uuid.h"
#include "client/brokers.h"
#include "io/task.h"

namespace pabal::application {

std::string transactional_id(const std::string& application, const Uuid& process,
                             std::size_t thread);

// Returns true if `id` belongs to the application, but to no thread of `peers`.
bool is_orphan(const std::string& id, const std::string& application,
               const std::vector<Peer>& peers);

// Returns the ids with an open transaction at one broker. Errors: unsupported_version before Kafka
// 3.0.
io::Task<Result<std::vector<std::string>>> list_open_transactions(client::Brokers* brokers,
                                                                  BrokerId broker,
                                                                  Duration timeout);

// Aborts the open transaction of an id. Otherwise it would hold up the readers of its partitions,
// and the next owner of its tasks, until it times out.
io::Task<Status> fence(client::Brokers* brokers, std::string id, Instant deadline);

}  // namespace pabal::application
