// What the last run of this broker left in its log directories: the partitions, where their logs
// stood, and the commit journals, which are replayed. Needed until the metadata was applied for the
// first time. Owned by Partitions; used on the first shard.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/task.h"
#include "log/partition_log.h"
#include "runtime/storage/checkpoint_files.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::runtime {

struct LogDirectory;
struct Storage;

class LastRun {
public:
    // `storage` outlives this object.
    explicit LastRun(Storage* storage) : storage_(storage) {}

    // Reads the log directories, and leaves out those that cannot be read. An error if none is
    // left, or if a partition lies in two of them.
    io::Task<Status> load();

    // -1 unless the run ended with a clean shutdown of every log directory.
    BrokerEpoch broker_epoch() const { return broker_epoch_; }
    // The folders of deleted topics that were kept, with the indexes of their log directories.
    const std::map<std::string, std::size_t>& kept_folders() const { return kept_folders_; }
    // Where the file system ignores case, renames the folder that a deleted topic has left under
    // the partition's name to `-stray`. Blocks, which is harmless before partitions are served.
    void set_other_case_aside(const NamedPartition& name);
    // The directory that holds the partition, for its first caller; null if there is none.
    LogDirectory* claim(const NamedPartition& name);
    // The same for a future folder of the partition in a directory that `accepts` returns true for.
    std::optional<FutureFolder> claim_future(
        const NamedPartition& name, const std::function<bool(const LogDirectory&)>& accepts);
    // Where the partition's log stood. Empty for one that was not there.
    log::LogCheckpoint checkpoint(const TopicPartition& id, const NamedPartition& name) const;

    // Renames partitions that no one claimed to `-stray`, and drops the checkpoints of those that
    // do not exist any more.
    io::Task<void> set_strays_aside(std::function<bool(const TopicPartition&)> exists);
    // Whether Kafka's checkpoint files still say something. They are to be cleared once the store
    // says the same: after a crash they would speak of topics that were deleted and made again.
    bool left_checkpoint_files() const { return !in_files_.empty(); }
    // To be called once all shards have synced their checkpoints. Ends with false if the files
    // could not be cleared.
    io::Task<bool> drop_checkpoint_files();
    // Puts back the markers of a clean shutdown, for a broker that stops before it has opened a
    // log. A directory that needs a marker and gets none ends offline.
    io::Task<void> restore_markers(BrokerEpoch broker_epoch);

private:
    struct Found {
        LogDirectory* directory;
        bool claimed = false;
    };
    struct Contents;

    // Looks at one directory, on the disk pool.
    void read(LogDirectory* directory, Contents* contents) const;
    // Takes over what was found there, on the shard.
    Status collect(LogDirectory* directory, Contents* contents);
    io::Task<void> replay_journals(std::vector<Contents>* contents);
    IoStatus replay_journal(Contents* contents) const;
    std::optional<log::LogCheckpoint> saved(const TopicPartition& id,
                                            const NamedPartition& name) const;

    Storage* storage_;
    std::map<NamedPartition, Found> found_;
    std::multimap<NamedPartition, FutureFolder> futures_;  // Not claimed yet.
    std::map<TopicPartition, log::LogCheckpoint> in_store_;
    CheckpointsByName in_files_;
    std::map<std::string, std::size_t> kept_folders_;
    std::vector<std::string> deleted_;  // Directories whose removal was pending.
    bool clean_shutdown_ = true;        // Of every directory that holds partitions.
    BrokerEpoch broker_epoch_{-1};
    std::map<std::string, bool> markers_;  // By log directory: whether it had pabal's checksum.
};

// Deletes the directories of deleted partitions after a while. Ends early if the broker stops.
io::Task<void> remove_directories(Storage* storage, std::vector<std::string> paths, Duration delay);
// Repeats the failed removal of a file or directory until it succeeds, or the broker stops.
io::Task<void> repeat_removal(Storage* storage, std::string path);

}  // namespace pabal::runtime
