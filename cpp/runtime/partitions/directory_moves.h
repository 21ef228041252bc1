// Moves the replicas of one shard to other log directories while they are served (KIP-113), one
// after the other. Owned by Partitions; lives on the shard.
//
// The log is copied into a `-future` folder. Once that has caught up, the metadata is made to name
// its directory. Then the old folder is renamed to `-delete`, and only when that is durable does
// the copy get the partition's name. So a folder with that name always has every record, and a
// crash never leaves two. If it leaves none, the metadata says whether the copy is the replica
// (partitions_directories.cc).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "io/condition.h"
#include "io/disk.h"
#include "io/task.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::runtime {

class Cleaner;
class JournalWriter;
class Partition;
struct LogDirectory;
struct PartitionContext;
struct Storage;

// The copy of a replica, as in DescribeLogDirs.
struct FutureReplica {
    std::size_t directory = 0;
    std::int64_t size_bytes = 0;
    std::int64_t offset_lag = 0;
};

class DirectoryMoves {
public:
    struct Owner {
        // Asks the controller to name this directory in the metadata.
        std::function<void(const TopicPartition&, DirectoryId)> assign;
        // Called when the partition has changed its directory.
        std::function<void(const Partition&)> moved;
        // Returns the shard's journal in that directory, or null.
        std::function<JournalWriter*(std::size_t)> journal;
    };

    // Both pointers outlive this object.
    DirectoryMoves(PartitionContext* context, Cleaner* cleaner, Owner owner);

    // Replaces an earlier move of the partition; its own directory as the target only cancels that.
    // Ends when its folder exists, so that a restart resumes it. Partitions::changes() has to be
    // held. Error: KAFKA_STORAGE_ERROR.
    io::Task<ErrorCode> request(std::shared_ptr<Partition> partition, std::size_t directory);
    // Adds a move that the last run has begun. The files in its folder are copied again.
    void resume(std::shared_ptr<Partition> partition, FutureFolder folder);
    void cancel(const TopicPartition& id);
    // To be called when the metadata has changed, and when the broker stops.
    void wake() { changed_.notify_all(); }

    bool involves(const Partition& partition) const;
    // Whether the partition's files are being copied. It is not compacted meanwhile.
    bool copies(const Partition& partition) const;
    // The partition must have its log.
    std::optional<FutureReplica> future_of(const Partition& partition) const;
    std::size_t count() const { return moves_.size(); }
    std::uint64_t failed_count() const { return failed_count_; }

private:
    struct Move;

    void enqueue(Move wanted);
    io::Task<void> work();
    io::Task<void> carry_out(std::shared_ptr<Move> move);
    io::Task<void> begin_copy(Move* move);
    io::Task<void> catch_up(Move* move);
    io::Task<bool> switch_over(Move* move);
    io::Task<void> complete(Move* move, std::string old_folder);
    io::Task<void> keep_aside(Move* move, LogDirectory* directory, std::string folder);
    io::Task<void> discard(std::shared_ptr<Move> move);
    io::Task<void> leave_unfinished(std::shared_ptr<Move> move);

    bool prepare_step(Move* move, std::int64_t max_bytes);
    io::Task<void> run_step(Move* move, io::DiskQueue queue, bool sync);
    bool goes_on(Move* move) const;
    bool check(Move* move, LogDirectory* directory, const IoStatus& status);
    void give_up(const Move& move);
    bool is_assigned(const Partition& partition, const LogDirectory& directory) const;
    bool may_name_target(const Move& move) const;
    io::Task<void> assign(Partition* partition, LogDirectory* directory);

    PartitionContext* context_;
    Storage* storage_;
    Cleaner* cleaner_;
    Owner owner_;
    std::map<TopicPartition, std::shared_ptr<Move>> moves_;  // Without the cancelled ones.
    std::deque<std::shared_ptr<Move>> queue_;
    std::shared_ptr<Move> current_;
    io::Condition changed_;
    std::uint64_t failed_count_ = 0;
    bool working_ = false;
};

}  // namespace pabal::runtime
