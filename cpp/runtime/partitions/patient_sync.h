// Retries a sync while the process is out of file descriptors. A sync has to open its file or
// directory first. If only that fails, no data is lost and the disk is healthy, so there is no
// reason to take the log directory offline (decision 0012).
#pragma once

#include <functional>

#include "base/result.h"
#include "io/disk.h"
#include "io/task.h"

namespace pabal::runtime {

struct Storage;

// Runs `sync` on the disk pool until it succeeds, or fails with an error that does not go away by
// itself. When the broker stops, the next attempt is the last.
io::Task<IoStatus> sync_patiently(Storage* storage, io::DiskQueue queue,
                                  std::function<IoStatus()> sync);

}  // namespace pabal::runtime
