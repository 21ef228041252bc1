// Chooses the log directory and the shard of each partition that comes to this broker. Owned by
// Partitions; used on the first shard.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "io/mailbox.h"
#include "log/partition_log.h"
#include "metadata/cluster_image.h"
#include "runtime/partitions/balance.h"
#include "runtime/storage/log_directories.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::runtime {

// Stands for the directory of a replica that cannot be opened (DirectoryId.LOST).
DirectoryId lost_directory();
// Whether the id is one of those below 100, which no directory has (KIP-858).
bool is_reserved(const DirectoryId& directory);
// Returns where the metadata has this broker's replica; nothing if it does not say.
std::optional<DirectoryId> assigned_directory(const metadata::PartitionImage& image,
                                              BrokerId broker);

// Where a partition is opened, and what the last run knew about it.
struct Placement {
    io::ShardId shard = io::first_shard;
    std::size_t directory = 0;
    bool misplaced = false;  // The metadata names another directory.
    bool on_disk = false;
    std::string kept_folder;  // Of a topic that is undeleted.
    log::LogCheckpoint checkpoint;
    std::optional<Offset> compacted_end;
    std::optional<FutureFolder> future;  // Of a move to another directory that is to be resumed.
};

class Placer {
public:
    // `directories` outlives this object.
    Placer(const LogDirectories* directories, BrokerId broker)
        : directories_(directories),
          broker_(broker),
          partition_counts_(directories->all().size()) {}

    // Returns the shards for these partitions of a topic; see Dealer for `may_move`.
    std::map<PartitionIndex, io::ShardId> deal(const metadata::TopicImage& topic,
                                               const std::vector<PartitionIndex>& partitions,
                                               std::size_t shard_count, bool may_move);
    // `found` is the directory in which the partition lies already, or null.
    Placement place(const NamedPartition& name, const metadata::PartitionImage& image,
                    const LogDirectory* found, io::ShardId shard);
    // Names the directory for a partition that may come later. False if there are too many such.
    bool prefer(const NamedPartition& name, std::size_t directory);
    // These directories get new partitions only if no other one is online (KIP-1066).
    void cordon(std::set<std::size_t> directories) { cordoned_ = std::move(directories); }
    void moved(std::size_t from, std::size_t to) {
        removed(from);
        ++partition_counts_[to];
    }
    // A partition has left this directory.
    void removed(std::size_t directory) { --partition_counts_[directory]; }

private:
    const LogDirectory* choose_directory(const metadata::PartitionImage& image,
                                         std::optional<std::size_t> preferred) const;

    const LogDirectories* directories_;
    BrokerId broker_;
    std::vector<std::size_t> partition_counts_;  // By directory.
    std::map<BrokerId, Dealer> dealers_;         // By preferred leader.
    std::map<NamedPartition, std::size_t> preferred_;
    std::set<std::size_t> cordoned_;
};

}  // namespace pabal::runtime
