// A file in each log directory that holds space for a start or a stop on a full disk. Records leave
// some space free (runtime/storage/headroom.h), but a quota or another program can take that too.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/prng.h"
#include "io/disk.h"
#include "io/ports.h"
#include "io/task.h"

namespace pabal::node {

inline constexpr std::string_view reserve_file = ".reserve";

// Makes sure that each directory has its reserve. If a disk is full, removes the reserve instead,
// and warns. Blocks.
void keep_reserves(io::Disk& disk, const std::vector<std::string>& directories, Prng random,
                   const Logger& log);
// Removes the reserves on full disks, for a stop, and returns their directories.
io::Task<std::vector<std::string>> release_reserves(io::Ports* ports,
                                                    std::vector<std::string> directories,
                                                    const Logger* log);
// Takes back what is left of released reserves, for the next start.
io::Task<void> refill_reserves(io::Ports* ports, std::vector<std::string> directories);

}  // namespace pabal::node
