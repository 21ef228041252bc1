// Prepares the log directories of a node before anything in them is read: creates them, locks them
// against other processes, and checks in meta.properties that they belong to this node and cluster.
// Empty directories are formatted if founding.h allows it. Blocks; for the disk pool.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/result.h"
#include "base/time.h"
#include "io/disk.h"
#include "metadata/broker_config.h"
#include "metadata/snapshot.h"
#include "node/advertised_host.h"
#include "raft/voters.h"
#include "runtime/partitions/partitions.h"

namespace pabal::node {

struct NodeOptions;

struct LogDirectories {
    std::vector<runtime::LogDirectory> directories;  // In the order of log.dirs.
    std::vector<std::unique_ptr<io::DirectoryLock>> locks;
    DirectoryId metadata_directory;
    std::string cluster_id;
    HostNames host_names;
    std::vector<std::string> formatted;  // The directories that were empty.
    bool joins = false;                  // The node must not make itself the only voter.
    bool ignores_case = false;           // The file system of at least one directory does.
    bool holds_partitions = false;  // Only looked for if the metadata log has no quorum-state.
};

// Errors name the directory, the problem and the solution.
Result<LogDirectories> claim_log_directories(io::Disk& disk, const metadata::BrokerConfig& config,
                                             const NodeOptions& options, Prng random, WallTime now);

// Returns this controller as a voter, without its directory.
raft::Voter own_voter(const metadata::BrokerConfig& config, const HostNames& names);
// Writes a snapshot that names the voters into the folder of the metadata log, durably.
IoStatus write_snapshot_with_voters(io::Disk& disk, const std::string& folder,
                                    metadata::SnapshotId id, const std::vector<Bytes>& records,
                                    const raft::Voters& voters, WallTime now);

}  // namespace pabal::node
