// Folders in a log directory with committed records that a replica has had to remove:
// `topic-3.<milliseconds>-removed-stray`, which Kafka ignores too. Their `.log` files can be dumped
// like any segment. All functions block.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "log/partition_log.h"

namespace pabal::runtime {

enum class SetAside : std::uint8_t {
    removed,   // The records are lost, so an operator is told.
    given_up,  // The same for whole segments whose files are about to be replaced.
    replaced,  // The log is being copied anew. The folder's name ends in `-replaced-stray`.
};

// Copies what can be read of `parts` of the log in `directory`, durably. A segment that is given up
// is linked instead, which keeps its unreadable blocks for a rescue. Returns the new folder.
IoResult<std::string> set_aside(io::Disk& disk, const std::string& directory,
                                const std::vector<log::SegmentBytes>& parts, WallTime now,
                                SetAside why);
// Returns when such a folder was made; nothing for other names.
std::optional<WallTime> set_aside_time(std::string_view name, SetAside why);
// Returns the paths of the folders that were made before `time`.
IoResult<std::vector<std::string>> set_aside_before(io::Disk& disk,
                                                    const std::string& log_directory,
                                                    WallTime time);

}  // namespace pabal::runtime
