// Flushing: syncs, the small files beside the segments, and the state that allows the next start to
// skip a scan.
#include <algorithm>
#include <iterator>

#include "base/crc32c.h"
#include "base/probe.h"
#include "io/disk.h"
#include "log/file_name.h"
#include "log/partition_log_state.h"
#include "log/segment_list.h"

namespace pabal::log {

IoStatus LogFlush::run() {
    if (SABOTAGED("flush-does-nothing")) return {};
    for (const auto& file : files_) PABAL_TRY(file->sync());
    if (new_names_) PABAL_TRY(disk_->sync_directory(directory_));
    return {};
}

IoStatus PartitionLog::State::write_epochs() {
    const std::string text = epochs.text();
    PABAL_TRY(io::replace_file_unsynced(disk, path_of(leader_epoch_file), text));
    epochs_checksum = crc32c(as_bytes(text));
    list_state = ListState::outdated;
    epochs_dirty = false;
    new_names = true;
    return {};
}

LogStanding PartitionLog::State::current_standing() const {
    LogStanding now;
    now.end_offset = log_end;
    now.segment_base = active().base();
    now.segment_size = active().size();
    if (const auto& max_timestamp = active().known_max_timestamp()) {
        now.max_timestamp = max_timestamp->timestamp;
        now.max_timestamp_offset = max_timestamp->offset;
    }
    now.has_producers = producers && !producers->empty();
    return now;
}

IoResult<LogFlush> PartitionLog::prepare_flush() {
    State& log = *state_;
    if (!usable()) return IoError{0, log.offline_reason};
    LogFlush flush;
    flush.disk_ = &log.disk;
    flush.directory_ = log.directory;
    for (std::size_t i = log.segment_of(log.recovery_point); i < log.segments.size(); ++i) {
        // Index entries that cannot be written now can be rebuilt from the batches.
        (void)log.segments[i]->write_indexes();
        log.segments[i]->collect_files(flush.files_);
    }
    const auto add = [&](const std::string& path) -> IoStatus {
        PABAL_TRY_ASSIGN(auto file, log.disk.open(path, io::OpenMode::read_write));
        flush.files_.push_back(std::move(file));
        return {};
    };
    if (log.epochs_dirty) {
        PABAL_TRY(log.write_epochs());
        PABAL_TRY(add(log.directory + "/" + std::string(leader_epoch_file)));
    }
    // Kafka ignores a snapshot at or below the log start offset. So the state needs a new
    // snapshot, even if no producer has written since.
    const bool is_saved = !log.snapshots.empty() && log.snapshots.back() > log.log_start;
    if (log.producers_dirty || (log.producers && !is_saved)) {
        PABAL_TRY(log.write_producer_snapshot());
        if (log.producers) {
            PABAL_TRY(add(file_path(log.directory, log.log_end, producer_snapshot_suffix)));
        }
    }
    using ListState = State::ListState;
    if (log.list_state == ListState::outdated || log.lists_snapshot == log.snapshots.empty())
        PABAL_TRY(log.write_list());
    if (log.list_state == ListState::unsynced) {
        PABAL_TRY(add(log.path_of(segment_list_file)));
        log.list_state = ListState::synced;
    }
    flush.standing_ = log.current_standing();
    flush.new_names_ = log.new_names;
    flush.truncations_ = log.truncations;
    log.new_names = false;
    log.unflushed_bytes = 0;
    log.unflushed_records = 0;
    return flush;
}

void PartitionLog::flushed(const LogFlush& flush) {
    State& log = *state_;
    // The flush synced data that was truncated meanwhile.
    if (flush.truncations_ != log.truncations) return;
    log.end_truncation();
    log.recovery_point = std::max(log.recovery_point, flush.standing_.end_offset);
    log.standing = flush.standing_;
    // Snapshots between segments are needed only until a newer one exists. If no producer has
    // written since the last snapshot, there is no newer one, and it stays.
    const auto above =
        std::upper_bound(log.snapshots.begin(), log.snapshots.end(), flush.standing_.end_offset);
    if (above == log.snapshots.begin()) return;
    const Offset newest = *std::prev(above);
    const auto is_base = [&](Offset offset) {
        return log.segments[log.segment_of(offset)]->base() == offset;
    };
    std::erase_if(log.snapshots, [&](Offset offset) {
        if (offset >= newest || is_base(offset)) return false;
        return log.disk.remove(file_path(log.directory, offset, producer_snapshot_suffix)).ok();
    });
}

IoResult<Offset> PartitionLog::flush() {
    PABAL_TRY_ASSIGN(auto flush, prepare_flush());
    PABAL_TRY(flush.run());
    flushed(flush);
    return state_->recovery_point;
}

std::shared_ptr<io::File> PartitionLog::only_file_to_sync() const {
    const State& log = *state_;
    // The flush of a segment's first records has covered its name and all earlier segments.
    if (!usable() || log.truncation_unsynced || log.recovery_point <= log.active().base())
        return nullptr;
    const auto file = log.active().file();
    return file.ok() ? *file : nullptr;
}

IoResult<LogFlush> PartitionLog::prepare_close() {
    State& log = *state_;
    if (!usable()) return IoError{0, log.offline_reason};
    // The final size in the list tells the next start that the folder was closed.
    if (log.standing || log.unflushed_bytes > 0) log.list_state = State::ListState::outdated;
    PABAL_TRY_ASSIGN(LogFlush flush, prepare_flush());
    for (const auto& segment : log.segments) {
        PABAL_TRY_ASSIGN(const bool has_changed,
                         segment->complete_indexes(segment.get() == &log.active()));
        if (!has_changed) continue;
        segment->collect_files(flush.files_);
        flush.new_names_ = true;
    }
    return flush;
}

IoStatus PartitionLog::close(WallTime, bool sync) {
    PABAL_TRY_ASSIGN(auto flush, prepare_close());
    if (sync) {
        PABAL_TRY(flush.run());
        flushed(flush);
    } else {
        state_->standing = flush.standing_;
    }
    return {};
}

LogCheckpoint PartitionLog::checkpoint() const {
    LogCheckpoint checkpoint;
    checkpoint.log_start_offset = state_->log_start;
    checkpoint.recovery_point = state_->recovery_point;
    checkpoint.was_compacted = state_->was_compacted;
    checkpoint.standing = state_->standing;
    checkpoint.copies = state_->copies;
    return checkpoint;
}

}  // namespace pabal::log
