// Deletes the records of repartition topics that have been processed and committed.
#pragma once

#include <vector>

#include "client/brokers.h"
#include "client/fetched_records.h"
#include "io/task.h"

namespace pabal::application {

// Deletes the records before these positions. Ignores errors: the next call covers the same
// records.
io::Task<void> purge(client::Brokers* brokers, std::vector<client::CommittedPosition> positions);

}  // namespace pabal::application
