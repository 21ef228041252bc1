// The folders of deleted topics, which a broker keeps for some hours and while its disk has room,
// so that an operator can undelete them. Each is named `topic-3.<uuid>-deleted-stray`, which Kafka
// ignores, and has a note with what the metadata and the checkpoints forget. Owned by Partitions;
// used on the first shard. See docs/decisions/0068-brokers-keep-deleted-topics.md.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "io/disk.h"
#include "io/task.h"
#include "metadata/broker_config.h"
#include "wire/describe_log_dirs.h"

namespace pabal::runtime {

class Partition;
struct PartitionContext;
struct Placement;

using DeletionNote = wire::DescribeLogDirsResponse::DeletionNote;

struct DeletedReplica {
    std::size_t directory = 0;  // The index of its log directory.
    std::string path;
    DeletionNote note;

    // Writes the note into `folder`, and renames that to `path`. Blocks, but does not sync: a
    // folder without a readable note is an ordinary stray one.
    IoStatus take_folder(io::Disk& disk, const std::string& folder) const;
    // Lets a partition begin where this replica stood.
    void restore(Placement* placement) const;
};

// Returns nothing if the partition is not to be kept. `before` still has its topic.
std::optional<DeletionNote> deletion_note(const Partition& partition,
                                          const metadata::ConfigView& before, WallTime now);

class DeletedReplicas {
public:
    // Both outlive this object.
    DeletedReplicas(const PartitionContext* context, const metadata::BrokerConfig* config)
        : context_(context), config_(config) {}

    // Takes over a folder of the last run. Blocks.
    void load(std::size_t directory, const std::string& path);
    // Also begins to watch the age of all folders, and the free space.
    void keep(std::vector<DeletedReplica> replicas);
    // Hands over the folder of a partition that has come to this broker, if it is undeleted.
    std::optional<DeletedReplica> claim(const TopicPartition& id,
                                        const metadata::ClusterImage& image);
    // Notes whose records the stray folders hold. To be called once they have their names.
    io::Task<void> list_strays();
    // Removes the stray folders of these topics, such as those whose deletion the broker has
    // missed, when kept ones would go. They cannot be undeleted.
    io::Task<void> remove_strays(const std::set<TopicId>* topics);
    const std::vector<DeletedReplica>& all() const { return replicas_; }

private:
    io::Task<void> watch();
    // Removes the oldest topic of a log directory if that is due. Returns whether it was.
    io::Task<bool> remove_oldest(std::size_t directory);

    const PartitionContext* context_;
    const metadata::BrokerConfig* config_;
    std::vector<DeletedReplica> replicas_;
    std::multimap<TopicId, std::string> strays_;
    bool is_watching_ = false;
};

}  // namespace pabal::runtime
