// Notes up to where the metadata log was synced, in the file `pabal-synced` next to it: the offset
// and the machine's boot id in one line, the `Notes` in another, each with a checksum. It is
// overwritten after each sync of the log, and no response waits for its own sync. So it may lag but
// never claims too much: all records below its offset must exist. Owned by the Quorum; all
// functions block.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace pabal::io {
class Disk;
class File;
}  // namespace pabal::io

namespace pabal::runtime {

class SyncedMark {
public:
    SyncedMark(io::Disk* disk, const std::string& directory);

    // What the next start needs to judge the other files.
    struct Notes {
        Offset committed{0};
        LeaderEpoch epoch{0};  // quorum-state is durable with at least this epoch.
        bool has_other_voters = false;
    };
    struct Content {
        Offset end;      // Everything below it was synced.
        bool stayed_up;  // The machine has not restarted since.
        std::optional<Notes> notes;
    };
    // Nothing if there is no mark, or if a loss of power damaged it.
    IoResult<std::optional<Content>> read() const;
    // Notes that the log was synced up to `end`, in this boot.
    IoStatus write(Offset end, const Notes& notes);
    // To be called before the log is truncated to `end`. Synced, because after a loss of power the
    // old mark would demand the truncated records.
    IoStatus lower(Offset end, const Notes& notes);
    IoStatus sync();

    const std::string& path() const { return path_; }

private:
    io::Disk* disk_;
    std::string path_;
    std::string boot_;
    std::shared_ptr<io::File> file_;  // Null until the first write.
    bool has_durable_name_ = false;
};

}  // namespace pabal::runtime
