// A partition as a follower: its log becomes a copy of the leader's.

#include <algorithm>

#include "base/probe.h"
#include "io/ports.h"
#include "log/batch_scanner.h"
#include "log/planned_append.h"
#include "record/legacy_message.h"
#include "record/record_batch.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"

namespace pabal::runtime {

replication::FollowerPlace Partition::ask(replication::PartitionFollower* follower,
                                          LeaderEpoch epoch) const {
    if (leads() && SABOTAGED("copy-ignores-divergence"))
        return follower->ask(bounds(), epoch, std::nullopt);
    return follower->ask(bounds(), epoch, log_->latest_epoch());
}

replication::FollowerStep Partition::answered(const replication::PartitionFollower& follower,
                                              const replication::LeaderAnswer& answer,
                                              LeaderEpoch epoch) const {
    if (appends_on_pool_) return {};
    replication::FollowerLog log{bounds(), epoch, std::nullopt, high_watermark()};
    const auto end = answer.diverging ? log_->end_of_epoch(answer.diverging->epoch) : std::nullopt;
    if (end) log.diverging_here = replication::EpochEnd{end->epoch, end->end_offset};
    auto step = follower.answered(answer, log);
    // Without compaction, an epoch that the leader lacks shows a loss too.
    if (answer.diverging && step.what != replication::FollowerStep::Do::nothing &&
        !log_->is_compacted())
        step.removes_committed |=
            high_watermark() > std::max({step.offset, log.bounds.start, answer.log_start});
    return step;
}

replication::FollowerStep Partition::bounds_told(const replication::PartitionFollower& follower,
                                                 replication::LogBounds leader,
                                                 LeaderEpoch epoch) const {
    if (appends_on_pool_) return {};
    return follower.bounds_told(leader, {bounds(), epoch, std::nullopt, high_watermark()});
}

std::optional<Offset> Partition::first_gap(const Bytes& batches) const {
    Offset from = log_->log_end_offset();
    record::BatchWalker walker(batches, record::Formats::all);
    for (auto next = walker.next(); next.ok() && *next; next = walker.next()) {
        const record::RecordBatchView& batch = **next;
        if (record::first_offset_of(batch, log::max_inflated_bytes) > from) return from;
        if (batch.record_count() <= batch.last_offset_delta()) return from;
        from = batch.next_offset();
    }
    return std::nullopt;
}

bool Partition::may_have_missed_tombstones(const Bytes& batches,
                                           const replication::LeaderAnswer& answer) {
    if (leads()) return false;  // The copy of a link stops instead.
    tombstones_.told(answer.tombstones, leader_epoch(), bounds());
    if (!config_->log.compacted && answer.tombstones.intact_from < Offset(0)) return false;
    const auto gap = first_gap(batches);
    return gap && !tombstones_.may_cross(*gap, answer.high_watermark);
}

io::Task<ReplicateOutcome> Partition::replicate(Bytes batches, replication::LeaderAnswer answer,
                                                Writer writer) {
    ReplicateOutcome outcome;
    const auto failed = [&](ErrorCode error, std::string message, int errno_value) {
        outcome.error = error;
        outcome.message = std::move(message);
        ++storage_->traffic.storage_errors;
        context_->write_failed(*this, IoError{errno_value, outcome.message});
        return outcome;
    };
    if (may_have_missed_tombstones(batches, answer)) {
        // The leader may have damage that it has not found yet. Invariant: intact-copy-survives.
        if (!ensure_set_aside(log_->log_start_offset(), SetAside::replaced))
            co_return ReplicateOutcome{ErrorCode::replica_not_available,
                                       "the old log is being set aside"};
        REACHED("compacted-log-is-copied-anew");
        storage_->log->warning(
            "copying a compacted log anew: its leader may have removed tombstones that it lacks",
            {{"topic", *topic_name_},
             {"partition", id_.partition},
             {"end", log_->log_end_offset()}});
        const IoStatus emptied = truncate_fully(answer.log_start);
        if (!emptied.ok())
            co_return ReplicateOutcome{ErrorCode::kafka_storage_error, emptied.error().message};
        outcome.start_moved = true;
        co_return outcome;
    }
    const auto now = storage_->ports->clock.wall_now();
    if (!batches.empty()) {
        if (!has_room_for(batches))
            co_return failed(ErrorCode::kafka_storage_error, no_room().message, 0);
        record::BatchWalker walker(batches, record::Formats::all);
        const auto first = walker.next();
        const Offset asked = log_->log_end_offset();
        const bool empty = asked == log_->log_start_offset();
        const Offset base = empty && first.ok() && *first
                                ? record::first_offset_of(**first, log::max_inflated_bytes)
                                : asked;
        const bool starts_within = base < asked;
        // The leader's log starts within a batch: an empty log takes the whole batch.
        if (starts_within && (*first)->next_offset() > asked) {
            const auto restarted = log_->truncate_fully_and_start_at(base);
            if (!restarted.ok())
                co_return failed(ErrorCode::kafka_storage_error, restarted.error().message,
                                 restarted.error().errno_value);
            begin_life();
        }
        std::vector<log::WrittenBatches> written;
        auto* for_journal = usable_journal() ? &written : nullptr;
        Result<Offset> appended = asked;
        // Nobody may see a lowered log start, and a wait for others would outdate the checks.
        const bool may_suspend = !starts_within && writers_.is_free() && !context_->writes_awaited;
        if (writer == Writer::disk_pool && may_suspend) {
            appended = co_await append_on_pool(batches, now, for_journal);
            if (!log_) co_return ReplicateOutcome{unavailable(), "the log was closed"};
            if (!usable_journal()) written.clear();
        } else {
            appended = log_->append_as_follower(batches, now, for_journal);
        }
        if (!appended.ok()) {
            // Batches that were damaged on their way are fetched again.
            if (appended.error().code == ErrorCode::kafka_storage_error)
                co_return failed(appended.error().code, appended.error().message, 0);
            outcome.error = appended.error().code;
            outcome.message = appended.error().message;
            co_return outcome;
        }
        if (starts_within && log_->log_end_offset() >= asked) {
            const auto raised = log_->raise_log_start_offset(asked);
            if (!raised.ok())
                co_return failed(ErrorCode::kafka_storage_error, raised.error().message,
                                 raised.error().errno_value);
            outcome.start_moved = true;
        }
        storage_->traffic.bytes_replicated += batches.size();
        load_bytes_ += batches.size() + batch_overhead_bytes;
        count_unflushed();
        make_durable(written);
        outcome.awaits_flush = syncs_each_record();
    }
    const Offset start = std::min(answer.log_start, log_->log_end_offset());
    if (start > log_->log_start_offset()) {
        const auto raised = log_->raise_log_start_offset(start);
        if (!raised.ok())
            co_return failed(ErrorCode::kafka_storage_error, raised.error().message,
                             raised.error().errno_value);
        leader_->log_start_moved(start);
        outcome.start_moved = true;
        remove_deleted_segments();
    }
    if (outcome.start_moved) {
        save_checkpoint();
        changed();
    }
    if (!replaced_logs_.empty()) remove_replaced_log(answer.high_watermark);
    if (leader_->committed(answer.high_watermark, bounds())) committed();
    co_return outcome;
}

io::Task<Result<Offset>> Partition::append_on_pool(Bytes batches, WallTime now,
                                                   std::vector<log::WrittenBatches>* written) {
    const Result<Bytes> checked = log_->check_copy(batches);
    if (!checked.ok()) co_return checked.error();
    REACHED("backlog-is-written-by-the-disk-pool");
    const io::Turnstile::Pass pass(&writers_, &storage_->ports->clock);
    const PartitionContext::OpenWrite open_write(context_);
    appends_on_pool_ = true;
    Status status;
    for (Bytes rest = *checked; status.ok() && !rest.empty();) {
        const auto plan = log_->plan_copy(rest, now);
        if (!plan.ok()) {
            status = plan.error();
            break;
        }
        IoStatus wrote;
        const std::function<void()> write = [&] { wrote = plan->write(); };
        co_await storage_->ports->disk.run(write);
        // The metadata waits for the write, so only a failed disk or a kill can have intervened.
        status = log_ ? log_->complete_copy(*plan, wrote, written) : Error{unavailable(), {}};
        rest = rest.slice(plan->batches.size());
    }
    appends_on_pool_ = false;
    changed();
    if (!status.ok()) co_return status.error();
    co_return log_->log_end_offset();
}

IoStatus Partition::truncate(Offset offset) {
    const auto cut = log_->truncate_to(offset);
    begin_life();
    leader_->truncated(bounds());
    save_checkpoint();
    count_unflushed();
    context_->log_truncated(*this);
    if (is_incomplete()) context_->condition_changed(*this);
    if (!cut.ok()) context_->write_failed(*this, cut.error());
    changed();
    return cut;
}

IoStatus Partition::truncate_fully(Offset offset) {
    const auto restarted = log_->truncate_fully_and_start_at(offset);
    begin_life();
    leader_->truncated(bounds());
    save_checkpoint();
    count_unflushed();
    context_->log_truncated(*this);
    if (!restarted.ok()) context_->write_failed(*this, restarted.error());
    changed();
    return restarted;
}

}  // namespace pabal::runtime
