// The partitions that one shard owns: created, changed and deleted as the metadata says. Puts
// together the register (topics.h), the log directories (storage/) and the housekeeping, and starts
// and stops them. `start`, `apply`, `move`, `stop` and `kill` are called on the first shard and act
// on all shards; the callbacks of the options are called there too.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/uuid.h"
#include "io/siblings.h"
#include "io/task.h"
#include "metadata/cluster_delta.h"
#include "metadata/cluster_image.h"
#include "runtime/partitions/balance.h"
#include "runtime/partitions/clean_shutdown.h"
#include "runtime/partitions/condition_reports.h"
#include "runtime/partitions/housekeeping.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/partition_opener.h"
#include "runtime/partitions/placer.h"
#include "runtime/partitions/topics.h"
#include "runtime/storage/last_run.h"
#include "runtime/storage/storage.h"

namespace pabal::runtime {

class DeletedReplicas;
class DirectoryMoves;
class LogStartFiles;

class Partitions {
public:
    struct Options {
        // Of this process. Until the metadata has a registration with this incarnation, it speaks
        // of an earlier process, which may have held other partitions: none is led or followed. All
        // zero: the metadata holds for this process from the start.
        Uuid incarnation;
        // At least one; formatted and locked, with the ids in their meta.properties.
        std::vector<LogDirectory> log_directories;
        UnflushedLogs::Limits unflushed_limits;
        // Whether the time is certain enough to delete data for its age. Called on every shard.
        std::function<bool()> allows_expiry = [] { return true; };
        // Called when a log directory has failed and others are online.
        std::function<void(DirectoryId directory, const std::string& why)> directory_failed;
        // Called when a partition lies in another directory than the metadata says (KIP-858). The
        // lost directory stands for one that cannot be opened, so that another replica leads it.
        std::function<void(TopicPartition partition, DirectoryId directory)> placed;
        // Called with what the heartbeats have to say about a partition's log from now on.
        std::function<void(TopicPartition, const std::optional<ReportedLog>&)> report_log;
        // Called when the last log directory has failed: the node has to stop.
        std::function<void(std::string why)> all_directories_failed;
    };

    // All outlive this object.
    Partitions(io::Ports* ports, const metadata::BrokerConfig* config, BrokerStore* store,
               const Logger* log, Options options);
    ~Partitions();
    Partitions(const Partitions&) = delete;
    Partitions& operator=(const Partitions&) = delete;

    // Before `start`, if there are several shards.
    void connect(io::Mailbox* mailbox, std::vector<Partitions*> all);
    const io::Siblings<Partitions>& siblings() const { return siblings_; }

    // Reads what the last run left in the log directories. Before the first `apply`.
    io::Task<Status> start();
    // Opens, creates, deletes and reconfigures partitions as the metadata says. Deltas come in
    // order, one at a time; the first holds everything, and a partition on disk that is not in it
    // is renamed to `-stray`. Ends when all partitions can be used.
    io::Task<void> apply(std::shared_ptr<const metadata::ClusterDelta> delta,
                         std::shared_ptr<const metadata::ClusterImage> image);
    // Moves a partition to another shard. Ends with false if it did not come to rest in time.
    io::Task<bool> move(TopicPartition id, io::ShardId to);
    // On the first shard. Starts to move a replica to the log directory with this index, or notes
    // the directory for a replica that may come later. Errors as in AlterReplicaLogDirs.
    io::Task<ErrorCode> move_to_directory(NamedPartition name, std::size_t directory);
    const DirectoryMoves& directory_moves() const { return *directory_moves_; }
    // On the first shard.
    const DeletedReplicas& deleted_replicas() const { return *deleted_replicas_; }
    // Clean shutdown: all waits end with NOT_LEADER_OR_FOLLOWER, everything is flushed, Kafka's
    // checkpoint files and the marker are written. A log directory without a marker ends offline.
    io::Task<void> stop(BrokerEpoch broker_epoch);
    // Ends all waits; flushes and writes nothing.
    io::Task<void> kill();

    // Null if there is no such topic. Valid until the next `apply`.
    const Topic* topic(std::string_view name) const { return topics_.find(name); }
    const Topic* topic(const TopicId& id) const { return topics_.find(id); }
    // Null unless this shard owns the partition.
    std::shared_ptr<Partition> find(const TopicPartition& partition) const;
    // Returns the partition's owner; this shard if the broker does not have it, or `topic` is null.
    io::ShardId shard_of(const Topic* topic, PartitionIndex index) const;
    // Between these calls, the route's partition does not move.
    void use(Route* route) { ++route->request_count; }
    void end_use(Route* route) {
        if (--route->request_count == 0 && route->moving) route_unused_.notify_all();
    }
    // On the first shard: no partition comes, goes or moves while a pass of this is held.
    io::Turnstile* changes() { return &changes_; }
    bool has_move_under_way() const { return move_under_way_; }
    // Waits for the end of the move under way.
    io::Task<bool> move_ended() { return move_ended_.wait(&clock()); }
    // Returns the work of this shard's partitions since the last call.
    std::vector<PartitionLoad> take_loads();
    // Ordered by name.
    std::vector<const Topic*> topics() const;
    void each_partition(const std::function<void(Partition&)>& visit) const {
        topics_.each_partition(visit);
    }
    // The brokers that may have taken over from this one; see BrokerHealth.
    const std::vector<BrokerId>& successors() const { return context_.successors; }
    void set_successors(std::vector<BrokerId> successors);
    std::size_t partition_count() const { return partition_count_; }
    const std::vector<std::unique_ptr<LogDirectory>>& log_directories() const {
        return storage_.directories.all();
    }
    // Counts the replicas that `image` has in log directories which this broker lacks.
    std::size_t count_on_absent_disks(const metadata::ClusterImage& image) const;
    // Known once `start` has ended; -1 unless the last run ended with a clean shutdown.
    BrokerEpoch previous_broker_epoch() const { return last_run_.broker_epoch(); }
    std::int32_t fetch_max_bytes() const { return fetch_max_bytes_; }
    // Ends when every log start offset that a partition reported (DeleteRecords) is durable.
    io::Task<IoStatus> checkpoints_synced() { return storage_.checkpoints.synced(); }
    LogStartFiles& log_start_files() { return *log_start_files_; }
    // Called for each partition that may have a change of its in-sync replicas: the caller asks it
    // for next_isr_change. Before the first `apply`.
    void on_isr_change(std::function<void(std::shared_ptr<Partition>)> action) {
        context_.isr_change_due = std::move(action);
    }
    // Called when a partition is about to leave this shard, and at the end of each move, with
    // whether this shard owns it.
    void on_move(std::function<void(const TopicPartition&, bool owned)> action) {
        moved_ = std::move(action);
    }
    // Called, possibly again and again, for a partition that has to be healed.
    void on_damage(std::function<void(Partition&)> action) { damaged_ = std::move(action); }
    TurnLength& turn() { return context_.turn; }
    ReplicationQuota& leader_quota() { return context_.quotas->leader; }
    ReplicationQuota& follower_quota() { return context_.quotas->follower; }
    // The newest that was applied; null before the first.
    const std::shared_ptr<const metadata::ClusterImage>& image() const { return context_.image; }
    bool allows_expiry() const { return context_.allows_expiry(); }
    bool rack_aware() const { return context_.rack_aware; }
    bool is_eligible(BrokerId broker, BrokerEpoch epoch) const {
        return context_.is_eligible(broker, epoch);
    }

    const Traffic& traffic() const { return storage_.traffic; }
    void count_out(std::uint64_t bytes) { storage_.traffic.bytes_out += bytes; }
    void count_repaired(std::uint64_t bytes) { storage_.traffic.bytes_repaired += bytes; }
    io::Clock& clock() const { return storage_.ports->clock; }
    io::Ports& ports() const { return *storage_.ports; }
    BrokerStore& store() const { return *storage_.store; }

private:
    struct Leaving {
        std::shared_ptr<Partition> partition;
        bool moved_away;  // To other brokers; otherwise deleted.
    };

    struct Update;

    Route* route(const TopicPartition& partition) const;
    std::shared_ptr<Partition> make_partition(Topic* topic, PartitionIndex index);
    void assign_directory(TopicPartition id, DirectoryId directory);
    void report_log(TopicPartition id, const std::optional<ReportedLog>& log);
    void directory_failed(std::size_t index, const std::string& why);
    void prepare_directories(const std::vector<std::string>& failures);
    io::Task<void> finish_first_delta();
    // Returns for each log directory whether this shard could open all its logs there.
    std::vector<bool> begin_work(bool imports_checkpoints);
    io::Task<void> import_checkpoint_files();
    void enable_journals();
    io::Task<void> end_work(bool killed);
    io::Task<void> close(std::vector<ClosedLogs>* by_shard);

    // --- partitions_metadata.cc
    void place(Update* update);
    void withdraw_tiered(const std::string& topic, TopicPartition id);
    log::LogCheckpoint checkpoint_of(const TopicPartition& id, const NamedPartition& name,
                                     const metadata::PartitionImage& image,
                                     const LogDirectory* found) const;
    io::Task<void> follow(const Update* update);
    io::Task<void> open_added(const Update* update);
    std::shared_ptr<const TopicConfig> config_of(const metadata::ClusterImage& image,
                                                 std::string_view topic);
    void reconfigure(const metadata::ClusterDelta& delta, const metadata::ClusterImage& image);
    replication::Leadership leadership_in(const metadata::PartitionImage& image) const;
    void check_registration(const metadata::ClusterImage& image);
    void update_topic(Topic* topic, const std::set<PartitionIndex>& changed, const Update& update,
                      std::vector<Leaving>* leaving);
    void add(Topic* topic, PartitionIndex index, const Placement& placement);
    void drop(Topic* topic, std::size_t index, bool moved_away, std::vector<Leaving>* leaving);
    io::Task<void> remove(std::vector<Leaving> partitions, const metadata::ClusterImage* before);

    // --- partitions_directories.cc
    void make_directory_moves();
    void reroute(const TopicPartition& id, std::size_t directory);
    const LogDirectory* adopt_future(const TopicPartition& id, const NamedPartition& name,
                                     const metadata::PartitionImage& image);
    std::optional<FutureFolder> claim_move(const NamedPartition& name,
                                           const LogDirectory& directory);

    // --- partitions_moves.cc
    io::Task<void> prepare_move(TopicPartition id);
    io::Task<void> hold(TopicPartition id, Instant deadline);
    io::Task<std::unique_ptr<MovingPartition>> hand_over(TopicPartition id, Instant deadline);
    void take_over(TopicPartition id, MovingPartition* moving);
    void release(TopicPartition id, io::ShardId owner);

    io::Siblings<Partitions> siblings_{this};
    const metadata::BrokerConfig* config_;
    Options options_;
    std::int32_t fetch_max_bytes_;
    Storage storage_;
    PartitionContext context_;
    std::vector<std::unique_ptr<JournalWriter>> journals_;  // By log directory, or none.
    LastRun last_run_;
    Placer placer_;
    PartitionOpener opener_;
    Topics topics_;
    Housekeeping housekeeping_;
    ConditionReports reports_;
    std::function<void(Partition&)> damaged_;
    std::unique_ptr<DirectoryMoves> directory_moves_;
    std::unique_ptr<DeletedReplicas> deleted_replicas_;
    std::unique_ptr<LogStartFiles> log_start_files_;

    io::Turnstile changes_;  // Metadata, moves and the shutdown come one at a time.
    // Between `follow` and `open_added`.
    std::vector<std::unique_ptr<Topic>> added_topics_;
    std::vector<PartitionOpening> openings_;
    io::Condition route_unused_;
    io::Condition move_ended_;
    bool move_under_way_ = false;
    std::function<void(const TopicPartition&, bool)> moved_;
    std::set<std::size_t> failed_directories_;
    std::size_t partition_count_ = 0;
    std::shared_ptr<const TopicConfig> default_config_;  // Of topics that override nothing.
    bool registered_ = false;                            // The metadata knows this incarnation.
    bool first_delta_ = true;
};

}  // namespace pabal::runtime
