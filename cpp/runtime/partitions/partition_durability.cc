// Which records of a partition survive a loss of power: those that were flushed to its own files,
// and those in the commit journal of its log directory. Where each record is synced, the others are
// neither readable nor acknowledged, to producers or to the leader.

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "io/gate.h"
#include "io/ports.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/patient_sync.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::runtime {

// A replica begins to sync before it is alone: while it takes over in a reassignment, and while it
// asks to drop its last follower. Invariant: acked-never-lost.
bool Partition::syncs_each_record() const {
    if (config_->log.flush_messages == 1) return true;
    if (!config_->syncs_when_alone || SABOTAGED("lone-replica-does-not-sync")) return false;
    if (leadership_.ends_alone) return true;
    if (SABOTAGED("last-in-sync-replica-does-not-sync")) return false;
    return (leadership_.in_sync.size() == 1 && leadership_.in_sync[0] == context_->broker_id) ||
           (leader_ && leader_->asks_to_be_alone());
}

void Partition::sync_backlog() {
    if (committable_end() < log_->log_end_offset()) want_flush();
}

Offset Partition::committable_end() const {
    if (syncs_each_record()) return std::min(log_->log_end_offset(), durable_end_);
    return log_->log_end_offset();
}

bool Partition::needs_journal(std::uint32_t life, Offset end) const {
    const bool flushed = log_ && log_->recovery_point() >= end;
    return life == life_ && !flushed;
}

bool Partition::may_claim_end() {
    // The fetched batches would have to wait for this sync on the shard, and block it.
    if (log_ && log_->truncation_is_unsynced()) {
        if (!flushing()) want_flush();
        return false;
    }
    if (!log_ || !syncs_each_record()) return true;
    const Offset end = log_->log_end_offset();
    if (durable_end_ >= end) return true;
    if (!becomes_durable(end)) want_flush();
    return leads();  // A leader fetches for a link, and acknowledges nothing to its source.
}

bool Partition::becomes_durable(Offset end) const {
    if (flush_target_ < end || reset_pending_) return false;
    return journaled_ || std::max(running_flush_, wanted_flush_) == Flush::active_log;
}

bool Partition::flushing() const {
    return running_flush_ != Flush::none && std::max(running_flush_, wanted_flush_) == Flush::whole;
}

// The journal, if new records may be added to it. They may not while the partition's directory is
// not durable, or while the journal has to forget truncated records.
JournalWriter* Partition::usable_journal() const {
    if (!syncs_each_record() || !names_synced_ || reset_pending_) return nullptr;
    if (flushes_paused_) return nullptr;
    return journal_ && journal_->usable() ? journal_ : nullptr;
}

void Partition::make_durable(const std::vector<log::WrittenBatches>& written) {
    const auto flush_messages = syncs_each_record() ? 1 : config_->log.flush_messages;
    if (flush_messages == INT64_MAX) return;
    const Offset end = log_->log_end_offset();
    if (!written.empty()) {
        flush_target_ = end;
        std::size_t bytes = 0;
        for (const auto& each : written) bytes += each.head.size() + each.body.size();
        // A sync of its own costs less than a second copy of a large write.
        if (bytes <= context_->turn.shortest_bytes() &&
            journal_->add({id_, directory_name_, shared_from_this(), life_}, written)) {
            journaled_ = true;
        } else {
            want(Flush::active_log);
        }
        return;
    }
    if (end - std::max(flush_target_, durable_end_) >= flush_messages) {
        flush_target_ = end;
        want_flush();
    }
}

bool Partition::journaled(std::uint32_t life, Offset from, Offset end) {
    if (!log_ || life != life_) return false;
    if (from != journaled_end_) journaled_from_ = from;
    journaled_end_ = end;
    return true;
}

void Partition::made_durable() {
    if (!log_) return;
    note_durable();
    advance();
    if (!waiters_.empty()) wake(false);
}

void Partition::note_durable() {
    if (reset_pending_) return;
    durable_end_ = std::max(durable_end_, log_->recovery_point());
    if (journaled_from_ <= durable_end_) durable_end_ = std::max(durable_end_, journaled_end_);
}

// The log was opened or truncated, so other records may take the offsets of earlier ones. The
// journal must never replay the earlier ones, so nothing more is durable until it has forgotten
// them.
void Partition::begin_life() {
    ++life_;
    const Offset end = log_->log_end_offset();
    journaled_from_ = journaled_end_ = Offset(0);
    flush_target_ = std::min(flush_target_, end);
    durable_end_ = std::min(durable_end_, end);
    reset_pending_ = journaled_;
    note_durable();
    if (reset_pending_) want_flush();
}

io::Task<bool> Partition::leave_journal(Instant deadline) {
    const auto self = shared_from_this();
    if (log_ && journaled_ && !reset_pending_) begin_life();
    bool in_time = true;
    while (reset_pending_ && running_flush_ != Flush::none && in_time)
        in_time = co_await flush_ended_.wait(&storage_->ports->clock, deadline);
    co_return !reset_pending_;
}

io::Task<bool> Partition::settle_below(Offset end, Instant deadline) {
    const auto error = co_await flushed(end, deadline);
    if (error != ErrorCode::none || storage_->background.stopping()) co_return false;
    // Otherwise a start without the store would replay the journal into the new segments.
    const bool forgotten = co_await leave_journal(deadline);
    if (!forgotten || storage_->background.stopping()) co_return false;
    save_checkpoint();
    const auto saved = co_await storage_->checkpoints.synced();
    co_return saved.ok() && !storage_->background.stopping();
}

io::Task<ErrorCode> Partition::durable(Offset end, Instant deadline) {
    const auto self = shared_from_this();
    if (!log_) co_return unavailable();
    if (durable_end_ >= end) co_return ErrorCode::none;
    if (!becomes_durable(end)) want_flush();
    const Waiter waiter{Offset(0), end, Offset(0), nullptr};
    const auto error = co_await wait_for_disk(waiter, deadline);
    co_return error;
}

io::Task<ErrorCode> Partition::flushed(Offset end, Instant deadline) {
    const auto self = shared_from_this();
    if (!log_) co_return unavailable();
    if (log_->recovery_point() >= end) co_return ErrorCode::none;
    want_flush();
    const Waiter waiter{Offset(0), Offset(0), Offset(0), nullptr, end};
    const auto error = co_await wait_for_disk(waiter, deadline);
    co_return error;
}

io::Task<ErrorCode> Partition::wait_for_disk(Waiter waiter, Instant deadline) {
    io::Gate gate(storage_->ports->clock);
    waiter.gate = &gate;
    waiters_.push_back(waiter);
    const bool in_time = co_await gate.opened(deadline);
    std::erase_if(waiters_, [&](const Waiter& other) { return other.gate == &gate; });
    if (!in_time) co_return ErrorCode::request_timed_out;
    if (!log_) co_return unavailable();
    co_return satisfied(waiter) ? ErrorCode::none : ErrorCode::kafka_storage_error;
}

void Partition::want(Flush flush) {
    wanted_flush_ = std::max(wanted_flush_, flush);
    if (wanted_flush_ == Flush::none || running_flush_ != Flush::none) return;
    if (flushes_paused_ || !log_) return;
    running_flush_ = wanted_flush_;
    io::detach(flush_while_wanted());
}

io::Task<void> Partition::flush_while_wanted() {
    const auto self = shared_from_this();
    const BackgroundWork::Running task(&storage_->background);
    io::Disk* disk = &storage_->ports->disk;
    while (wanted_flush_ != Flush::none && !flushes_paused_ && log_) {
        running_flush_ = std::exchange(wanted_flush_, Flush::none);
        const auto file = running_flush_ == Flush::active_log ? log_->only_file_to_sync() : nullptr;
        if (file) {
            co_await sync_active_log(file);
            continue;
        }
        running_flush_ = Flush::whole;
        const auto generation = log_generation_;
        const auto life = life_;
        const std::uint64_t mark = journal_ ? journal_->mark() : 0;
        auto prepared = log_->prepare_flush();
        if (!prepared.ok()) {
            // The waits for these records end with an error, and the log remains usable.
            flush_target_ = durable_end_;
            context_->write_failed(*this, prepared.error());
            wake(true);
            break;
        }
        count_unflushed();
        auto flush = std::move(prepared).value();
        const bool sync_names = !names_synced_ && !SABOTAGED("partition-name-is-not-synced");
        const std::string directory = log_->directory();
        const std::string parent = directory_->path;
        const std::function<IoStatus()> sync = [&]() -> IoStatus {
            PABAL_TRY(flush.run());
            return sync_names ? sync_partition_names(*disk, parent, directory) : IoStatus();
        };
        const IoStatus status = co_await sync_patiently(storage_, io::DiskQueue::background, sync);
        ++storage_->traffic.flushes;
        storage_->traffic.file_syncs += flush.sync_count() + (sync_names ? 3 : 0);
        if (!log_ || log_generation_ != generation) break;
        if (!status.ok()) {
            storage_->directories.fail(directory_, status.error().message);
            break;
        }
        names_synced_ = true;
        log_->flushed(flush);
        if (journal_ && life == life_) journal_->flushed(id_, mark);
        save_checkpoint();
        if (reset_pending_ && life == life_) {
            journal_->forget(id_, directory_name_);
            const bool forgotten = co_await journal_->written();
            if (!forgotten || !log_ || log_generation_ != generation) break;
            if (life == life_) reset_pending_ = journaled_ = false;
        }
        made_durable();
        flush_ended_.notify_all();
    }
    running_flush_ = Flush::none;
    flush_ended_.notify_all();
    // The log may have been opened again meanwhile.
    want(wanted_flush_);
}

io::Task<void> Partition::sync_active_log(std::shared_ptr<io::File> file) {
    REACHED("active-log-is-synced-alone");
    const auto generation = log_generation_;
    const auto life = life_;
    const Offset end = log_->log_end_offset();
    const std::function<IoStatus()> sync = [&] {
        return SABOTAGED("active-log-is-not-synced") ? IoStatus() : file->sync();
    };
    const IoStatus status = co_await sync_patiently(storage_, io::DiskQueue::background, sync);
    ++storage_->traffic.file_syncs;
    if (!log_ || log_generation_ != generation) co_return;
    if (!status.ok()) {
        storage_->directories.fail(directory_, status.error().message);
    } else if (life != life_) {
        want_flush();
    } else {
        durable_end_ = std::max(durable_end_, end);  // Invariant: acked-never-lost.
        made_durable();
    }
}

io::Task<void> Partition::pause_flushes() {
    flushes_paused_ = true;
    while (running_flush_ != Flush::none) co_await flush_ended_.wait(&storage_->ports->clock);
}

void Partition::resume_flushes() {
    flushes_paused_ = false;
    want(wanted_flush_);
}

void Partition::change_journal(JournalWriter* journal) {
    if (journaled_) journal_->forget(id_, directory_name_);
    journal_ = journal;
    journaled_ = names_synced_ = false;
    if (log_) begin_life();
    want_flush();
}

bool Partition::check_disk() const {
    if (!log_ || log_->disk_failure().empty()) return false;
    storage_->directories.fail_soon(directory_, log_->disk_failure());
    return true;
}

// --- checkpoints

void Partition::save_checkpoint() {
    if (!log_) return;
    auto checkpoint = log_->checkpoint();
    checkpoint.high_watermark = saved_high_watermark_ = high_watermark();
    storage_->checkpoints.save(id_, checkpoint);
}

void Partition::save_high_watermark() {
    // The only replica of a partition has committed everything in its log.
    if (leadership_.replicas.size() >= 2 && high_watermark() != saved_high_watermark_)
        save_checkpoint();
}

}  // namespace pabal::runtime
