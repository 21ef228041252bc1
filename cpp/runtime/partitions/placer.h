// Chooses the log directory and the shard of each partition that comes to this broker. Owned by
// Partitions; used on the first shard.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "io/mailbox.h"
#include "log/partition_log.h"
#include "metadata/cluster_image.h"
#include "runtime/storage/log_directories.h"

namespace pabal::runtime {

// Where a partition is opened, and what the last run knew about it.
struct Placement {
    io::ShardId shard = io::first_shard;
    std::size_t directory = 0;
    bool misplaced = false;                        // The metadata names another directory.
    std::optional<log::LogCheckpoint> checkpoint;  // Nothing for a new log.
    std::optional<Offset> compacted_end;
};

class Placer {
public:
    // `directories` outlives this object.
    Placer(const LogDirectories* directories, BrokerId broker)
        : directories_(directories),
          broker_(broker),
          partition_counts_(directories->all().size()) {}

    // `found` is the directory in which the partition lies already, or null.
    Placement place(const metadata::PartitionImage& image, const LogDirectory* found,
                    std::size_t shard_count);
    // A partition has left this directory.
    void removed(std::size_t directory) { --partition_counts_[directory]; }

private:
    const LogDirectory* choose_directory(const metadata::PartitionImage& image) const;

    const LogDirectories* directories_;
    BrokerId broker_;
    std::vector<std::size_t> partition_counts_;    // By directory.
    std::map<BrokerId, std::size_t> next_shards_;  // By preferred leader.
};

}  // namespace pabal::runtime
