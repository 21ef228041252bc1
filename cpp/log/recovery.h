// Recovers a log from the files in its directory. After a clean shutdown, or if nothing was written
// since the checkpoint, no `.log` file is read. Otherwise everything above the recovery point is
// read batch by batch (length, magic, checksum, offsets), its indexes are rebuilt, and the log is
// cut at the first damaged batch. The result is a prefix of what was appended. Damage below the
// recovery point is not the result of a crash but lost data, which is treated as `Copies` says. The
// same applies above it if whole batches follow and the machine has not rebooted.
#pragma once

#include "log/partition_log_state.h"

namespace pabal::log {

IoStatus recover(PartitionLog::State& log, const LogCheckpoint& checkpoint, WallTime now);

}  // namespace pabal::log
