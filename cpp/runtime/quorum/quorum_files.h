// The files in the folder __cluster_metadata-0: keeps quorum-state and the marker of an incomplete
// voter, looks for damage, and sets damaged files aside. It has no state but its path, so any
// thread may use it. All functions block.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/result.h"
#include "metadata/snapshot.h"
#include "raft/quorum_state.h"

namespace pabal::io {
class Disk;
}
namespace pabal::log {
class PartitionLog;
}
namespace pabal::record {
class RecordBatchView;
}

namespace pabal::runtime {

// No image needs more than this. A larger file or response is not a snapshot.
inline constexpr std::int64_t snapshot_limit_bytes = std::int64_t{1} << 31;

// Returns why a whole batch is not the one that `log` has at `offset`, or null. The checksum of a
// batch covers neither its offset nor its epoch.
const char* metadata_batch_flaw(const record::RecordBatchView& batch, Offset offset,
                                const log::PartitionLog& log);

class QuorumFiles {
public:
    QuorumFiles(io::Disk* disk, std::string directory)
        : disk_(disk), directory_(std::move(directory)) {}

    std::string state_path() const { return directory_ + "/quorum-state"; }
    std::string marker_path() const { return directory_ + "/pabal-incomplete"; }

    struct StoredState {
        std::optional<raft::QuorumState> state;  // Nothing if the file is missing or damaged.
        std::string damage;
    };
    IoResult<StoredState> read_state() const;
    // Returns whether Kafka was the last to run on the directory.
    bool is_from_kafka() const;
    // The new state is durable once the caller has synced the directory.
    IoStatus write_state(const raft::QuorumState& state) const;
    // Creates or removes the marker, durably.
    IoStatus mark_incomplete(bool incomplete) const;

    // Return the path of a file that is missing or has wrong bytes, or "". A disk that refuses to
    // read proves no damage: that is an error.
    IoResult<std::string> damaged_segment(const log::PartitionLog& log) const;
    IoResult<std::string> damaged_snapshot(metadata::SnapshotId id) const;

    // Removes the files that the log rebuilds from its segments.
    IoStatus remove_derived() const;
    // These put files into a new folder `damaged-N`, and return its path.
    IoResult<std::string> move_aside(bool with_log, bool with_state) const;
    IoResult<std::string> copy_aside(const std::string& path) const;

    // A read error may pass. So the marker names the folder with a log that was whole until it
    // could not be read. It is "" if there is no such log.
    IoStatus note_unread_log(const std::string& folder) const;
    std::string unread_log() const;
    IoStatus try_reading(const std::string& folder) const;
    // Replaces the empty log with the one in `folder`, and removes the marker.
    IoStatus move_back(const std::string& folder) const;

private:
    IoResult<std::string> make_folder() const;

    io::Disk* disk_;
    std::string directory_;
};

}  // namespace pabal::runtime
