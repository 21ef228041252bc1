// Compacts the logs of a broker (KIP-58), one at a time and step by step on the disk pool: first
// those past max.compaction.lag.ms, then the one with the highest dirty ratio. Keeps Kafka's
// `cleaner-offset-checkpoint` of each log directory, which says up to where each log is clean.
// Each shard's Housekeeping has one. The first lets them clean in turns, so that the limits of
// memory and bandwidth hold for the whole broker, and writes the checkpoints.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/prng.h"
#include "base/result.h"
#include "base/time.h"
#include "io/siblings.h"
#include "io/task.h"
#include "log/partition_log.h"
#include "runtime/storage/checkpoint_files.h"

namespace pabal::log {
class Compaction;
struct CompactionMeans;
}  // namespace pabal::log
namespace pabal::metadata {
class BrokerConfig;
}

namespace pabal::runtime {

class Partition;
class Topics;
struct LogDirectory;
struct PartitionContext;
struct Storage;

class Cleaner {
public:
    // All outlive this object.
    Cleaner(const PartitionContext* context, const metadata::BrokerConfig* config,
            const Topics* topics);
    ~Cleaner();

    // On the first shard. Reads the checkpoints, before `run`; a damaged one counts as empty.
    // Blocks.
    void load();
    // Returns the offset below which the last run left the log compacted, if it ever was.
    std::optional<Offset> loaded(const LogDirectory& directory, const NamedPartition& name) const;
    // Ends when the broker stops.
    io::Task<void> run();
    // The log was truncated: what is appended from there on is not clean.
    void truncated(Partition& partition);
    bool is_cleaning(const Partition* partition) const { return cleaning_ == partition; }
    // The partition now lies in another log directory, and belongs in that one's checkpoint.
    void directory_changed(const Partition& partition);

    io::Siblings<Cleaner> siblings{this};
    // Returns whether no cleaning of the partition may begin now. Set before `run`.
    std::function<bool(const Partition&)> is_paused;

private:
    struct Choice {
        std::shared_ptr<Partition> partition;
        log::Cleanable range;
    };
    struct Work;

    Duration backoff() const;
    double bytes_per_second() const;
    log::CompactionMeans means(const Partition& partition);
    void add_compacted_ends(std::vector<OffsetsByName>* by_directory) const;
    io::Task<void> write_checkpoints();

    // Whether a round, which was to follow after `pause`, would change anything `then`.
    io::Task<bool> has_work(Duration pause, WallTime then);
    bool has_dirty_log(WallTime then) const;
    // Whether the partition has a compacted log that can be cleaned now.
    bool may_clean(const Partition& partition) const;
    // Tries to clean one log of this shard. False if none is left in this round.
    io::Task<bool> clean_next();
    io::Task<std::optional<Choice>> choose();
    // True if the log was cleaned.
    io::Task<bool> clean(Choice choice);
    io::Task<bool> clean_in_steps(Work* work);
    io::Task<bool> throttled(std::int64_t bytes);
    void refused(const Partition& partition, const IoError& error);

    const PartitionContext* context_;
    Storage* storage_;
    const metadata::BrokerConfig* config_;
    const Topics* topics_;
    Prng random_;
    std::vector<OffsetsByName> written_;  // The checkpoint of each log directory.
    const Partition* cleaning_ = nullptr;
    // Logs with invalid content, until their count of repairs differs from this one.
    std::map<TopicPartition, std::int32_t> uncleanable_;
    // Has the partition that is being cleaned, if it was truncated meanwhile.
    std::set<TopicPartition> truncated_;
    std::set<TopicPartition> passed_over_;  // Could not be cleaned in this round.
    std::string load_failure_;
    bool writing_ = false;
    bool outdated_ = false;  // The checkpoints may have to be written again.
    Instant next_io_;
};

}  // namespace pabal::runtime
