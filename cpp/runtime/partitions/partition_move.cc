// How the log and the leader's state pass from a Partition on one shard to a new one on another.
// The old Partition stays behind without a log, so that tasks that still hold it end harmlessly.

#include "base/probe.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"

namespace pabal::runtime {

io::Task<void> Partition::detach_from_disk(Instant deadline) {
    const auto self = shared_from_this();
    bool in_time = co_await leave_journal(deadline);
    while (running_flush_ != Flush::none && in_time)
        in_time = co_await flush_ended_.wait(&storage_->ports->clock, deadline);
}

// Invariant: one-shard-per-partition.
std::unique_ptr<MovingPartition> Partition::hand_over() {
    if (!log_ || !log_->usable() || running_flush_ != Flush::none || journaled_ ||
        !waiters_.empty() || !writers_.is_free() || leader_->awaits_controller() ||
        observers_.pin())
        return nullptr;
    // What the controller was told about the replica is kept by this shard.
    if (log_->is_damaged() || is_incomplete() || leader() == no_broker ||
        fitness_.is_unwritable() || fitness_.contradicts_leader())
        return nullptr;
    auto moving = std::make_unique<MovingPartition>(MovingPartition{
        nullptr, *leader_, leadership_, flush_target_, durable_end_, compacted_end_, refused_,
        tombstones_, names_synced_, std::move(copy_), awaits_reset_, repair_count_});
    deleted_ = moved_away_ = true;
    moving->log = shut();
    return moving;
}

void Partition::take_over(MovingPartition moving) {
    REACHED("partition-changes-its-shard");
    leadership_ = std::move(moving.leadership);
    if (SABOTAGED("move-forgets-the-high-watermark"))
        return opened(std::move(moving.log), Offset(0));
    WITNESS(log_taken(context_->broker_id, id_, context_->shard));
    log_ = std::move(moving.log);
    leader_ = std::move(moving.leader);
    flush_target_ = moving.flush_target;
    durable_end_ = moving.durable_end;
    compacted_end_ = moving.compacted_end;
    refused_ = std::move(moving.refused);
    tombstones_ = moving.tombstones;
    names_synced_ = moving.names_synced;
    copy_ = std::move(moving.copy);
    awaits_reset_ = moving.awaits_reset;
    repair_count_ = moving.repair_count;
    watch_log();
    // Resumes what the other shard had only planned.
    save_checkpoint();
    count_unflushed();
    remove_deleted_segments();
    follow_successors();
    check_followers();
}

}  // namespace pabal::runtime
