// Opens the logs of partitions on the disk pool: when the metadata assigns them to this broker, and
// again after a failure that may pass, such as a full disk. Owned by Partitions; lives on the
// shard.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "base/uuid.h"
#include "io/task.h"
#include "log/partition_log.h"

namespace pabal::runtime {

class Partition;
struct Storage;
struct TopicConfig;

// One log to be opened or made.
struct PartitionOpening {
    std::shared_ptr<Partition> partition;
    std::shared_ptr<const TopicConfig> config;
    std::string path;
    bool on_disk = false;  // The last run left this directory.
    bool is_new = false;   // Whatever the directory holds was left by an earlier partition.
    // The metadata or the store says that this broker had the partition, so a directory without a
    // readable topic id is taken for the partition's. Otherwise it is set aside.
    bool is_trusted = true;
    std::string kept_folder;  // Of a topic that is undeleted.
    log::LogCheckpoint checkpoint;
    Uuid unique;  // Part of the directory's new name, if it belongs to another topic.
    // Filled in by the disk pool.
    std::string set_aside;  // That new name.
    std::optional<IoResult<std::unique_ptr<log::PartitionLog>>> result;
};

class PartitionOpener {
public:
    // `storage` outlives this object. `damaged` is called for a log that cannot be opened while the
    // rest of its disk is sound: another replica should lead the partition.
    PartitionOpener(Storage* storage, std::function<void(const TopicPartition&)> damaged)
        : storage_(storage), damaged_(std::move(damaged)) {}

    // Ends when each partition has its log, or failed.
    io::Task<void> open(std::vector<PartitionOpening>* openings);
    // The partition's log refused a write: takes the log directory offline if its disk has failed,
    // or opens the log again if it can no longer be used.
    void write_failed(Partition& partition, const IoError& error);

private:
    void open_log(PartitionOpening* opening) const;
    void finish(PartitionOpening* opening);
    // The checkpoint in `failed` is of a log that was not open yet; an open one has its own.
    void reopen_soon(const PartitionOpening& failed);
    io::Task<void> reopen(PartitionOpening opening);

    Storage* storage_;
    std::function<void(const TopicPartition&)> damaged_;
    std::set<const Partition*> reopening_;
    std::optional<Instant> warned_at_;
};

}  // namespace pabal::runtime
