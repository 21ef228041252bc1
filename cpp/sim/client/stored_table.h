// Reads a compacted partition from a simulated disk as a read_committed consumer would, without the
// broker's indexes and snapshots.
#pragma once

#include <string>

#include "base/result.h"
#include "io/disk.h"
#include "sim/checkers/checker.h"

namespace pabal::sim {

// Returns the end offset of the committed value of each key that has one, and which producers have
// an open transaction.
Result<Results> read_stored_table(io::Disk& disk, const std::string& directory);

}  // namespace pabal::sim
