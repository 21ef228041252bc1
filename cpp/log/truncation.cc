// Truncation: removes what a follower has and its leader does not. Segments, indexes, leader
// epochs, producer state and checkpoints are reset together.
#include <algorithm>

#include "io/disk.h"
#include "log/partition_log_state.h"

namespace pabal::log {

bool PartitionLog::State::begin_truncation() {
    truncation_unsynced = true;
    new_names = true;
    const std::string marker = directory + "/" + std::string(truncation_marker_file);
    return disk.open(marker, io::OpenMode::create).ok();
}

// Without this sync, a loss of power could undo the truncation and keep some of the later writes.
// Where the sizes happen to fit, removed batches would then precede newer ones in a log that looks
// intact, and the leader, which compares only the last leader epoch, would accept it.
// Invariant: replicas-agree.
IoStatus PartitionLog::State::sync_truncation() {
    if (!truncation_unsynced) return {};
    PABAL_TRY_ASSIGN(const auto file, active().file());
    auto synced = file->sync();
    if (synced.ok()) synced = disk.sync_directory(directory);
    if (!synced.ok()) {
        offline_reason = storage_error(synced.error()).message;
        return synced;
    }
    end_truncation();
    return {};
}

void PartitionLog::State::end_truncation() {
    if (!truncation_unsynced) return;
    truncation_unsynced = false;
    // A marker that stays only makes the next start slower.
    (void)disk.remove(directory + "/" + std::string(truncation_marker_file));
    new_names = true;
}

bool PartitionLog::truncation_is_unsynced() const {
    return state_->truncation_unsynced;
}

IoStatus PartitionLog::truncate_to(Offset offset) {
    State& log = *state_;
    if (!usable()) return IoError{0, log.offline_reason};
    if (offset >= log.log_end) return {};
    if (offset < log.segments.front()->base()) return truncate_fully_and_start_at(offset);
    ++log.truncations;
    const bool marked = log.begin_truncation();

    // Removes the last segment first, so that a crash leaves no gap.
    while (log.segments.size() > 1 && log.active().base() > offset) {
        PABAL_TRY(log.active().remove_files());
        log.segments.pop_back();
        log.new_names = true;
    }
    Segment& active = log.active();
    PABAL_TRY_ASSIGN(const auto found, active.find(offset));
    Offset end = offset;
    if (found) {
        PABAL_TRY_ASSIGN(const Offset first, active.first_offset_at(found->position));
        end = std::min(offset, first);
    }
    auto cut = active.truncate(found ? found->position : active.size(), end);
    if (!active.usable()) log.offline_reason = cut.error().message;
    if (!cut.ok()) return cut;

    log.log_end = end;
    log.log_start = std::min(log.log_start, end);
    // The next flush makes the shorter length of this file durable, so it must begin here.
    log.recovery_point = std::min({log.recovery_point, end, active.base()});
    log.standing.reset();
    // Without the marker, the next process would not know that the sync is still due.
    if (!marked) PABAL_TRY(log.sync_truncation());
    if (log.epochs.truncate_from_end(end)) PABAL_TRY(log.write_epochs());
    if (!log.producers && !log.config.linked) return log.remove_snapshots_above(end);
    log.producers_dirty = true;
    return log.reload_producers(end);
}

IoStatus PartitionLog::truncate_fully_and_start_at(Offset offset) {
    State& log = *state_;
    if (!usable()) return IoError{0, log.offline_reason};
    ++log.truncations;
    while (!log.segments.empty()) {
        if (auto removed = log.active().remove_files(); !removed.ok()) {
            log.offline_reason = removed.error().message;
            return removed;
        }
        log.segments.pop_back();
    }
    log.segments.push_back(log.make_segment(offset, SegmentFiles{}, log.opened));
    log.log_start = log.log_end = log.recovery_point = offset;
    log.standing.reset();
    log.unflushed_bytes = 0;
    log.unflushed_records = 0;
    log.new_names = true;
    log.producers.reset();
    log.producers_dirty = false;
    log.epochs.clear();
    PABAL_TRY(log.active().create_file());
    PABAL_TRY(log.remove_snapshots_above(Offset(-1)));
    // A loss of power must not bring back unsynced segments below the new recovery point.
    PABAL_TRY(log.disk.sync_directory(log.directory));
    return log.write_epochs();
}

}  // namespace pabal::log
