// The state of a PartitionLog. Only the files that implement PartitionLog include it: appends and
// reads, recovery, retention, truncation, and look-ups by time.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "log/leader_epoch_history.h"
#include "log/partition_log.h"
#include "log/producer_state.h"
#include "log/segment.h"

namespace pabal::record {
class RecordBatchView;
}

namespace pabal::log {

inline constexpr std::string_view leader_epoch_file = "leader-epoch-checkpoint";
// An empty file that tells the next process of a truncation that may not be durable.
inline constexpr std::string_view truncation_marker_file = "pabal-truncating";
// Exists while the log's tail is not whole.
inline constexpr std::string_view incomplete_file = "pabal-incomplete";

class BatchScanner;

struct PartitionLog::State {
    State(io::Disk& disk_port, std::string path, LogConfig rules, WallTime time)
        : disk(disk_port), directory(std::move(path)), config(std::move(rules)), opened(time) {}

    struct DeletedFile {
        std::string path;
        std::int64_t due_milliseconds = 0;
    };

    io::Disk& disk;
    std::string directory;
    LogConfig config;
    WallTime opened;
    WallTime last_append = opened;  // No batch of the log was appended later.

    // In ascending order, never empty; the last one is active.
    std::vector<std::unique_ptr<Segment>> segments;
    Offset log_start;
    Offset log_end;
    Offset recovery_point;
    std::optional<LogStanding> standing;  // The log's end at the last flush.
    std::int64_t unflushed_bytes = 0;
    std::int64_t unflushed_records = 0;
    std::uint32_t truncations = 0;
    // A loss of power may bring removed batches back. Nothing is appended while this is set.
    bool truncation_unsynced = false;
    bool new_names = false;     // The directory changed since the last flush.
    bool epochs_dirty = false;  // The file differs from `epochs` above the log start offset.
    bool producers_dirty = false;
    bool was_compacted = false;  // Offsets may have gaps.
    LeaderEpochHistory epochs;
    // Created with the first batch that has a producer id.
    std::unique_ptr<ProducerState> producers;
    // Offsets of the producer snapshots on disk, in ascending order.
    std::vector<Offset> snapshots;
    std::vector<DeletedFile> deleted;
    std::string offline_reason;        // If not empty, the log serves no requests.
    mutable std::string disk_failure;  // Reads set it too.
    std::optional<LogRepair> repair;

    Copies copies = Copies::unknown;
    LogTail tail;
    std::function<void()> suspicion;
    bool had_damage = false;         // If false, no segment has any.
    std::uint32_t replacements = 0;  // Of segments, by compaction and by healing.
    std::uint32_t healings = 0;
    // From this segment on, producers, aborted transactions and epochs may be wrong, because they
    // were derived across damage. They are rebuilt once that is healed.
    std::optional<Offset> stale_from;
    std::vector<std::string> rebuilt;  // Derived files that were damaged, until they are reported.
    enum class ListState : std::uint8_t { synced, unsynced, outdated };
    ListState list_state = ListState::synced;
    bool lists_snapshot = false;
    std::uint32_t epochs_checksum = 0;  // Of the file as it was read or written.

    std::string path_of(std::string_view name) const { return directory + '/' + std::string(name); }
    Segment& active() { return *segments.back(); }
    const Segment& active() const { return *segments.back(); }
    // Returns the index of the last segment that begins at or below `offset`.
    std::size_t segment_of(Offset offset) const;
    // Returns the exclusive end of the segment's offsets: the base of the next segment.
    Offset end_of_segment(std::size_t index) const {
        return index + 1 < segments.size() ? segments[index + 1]->base() : log_end;
    }
    std::unique_ptr<Segment> make_segment(Offset base, SegmentFiles files, WallTime created);

    // Closes the active segment and starts a new one at the log end offset. Creates the new file at
    // once, because its name records where the log begins.
    IoStatus roll(WallTime now);
    // Updates everything except the bytes of the segment for an appended batch.
    IoStatus account(const BatchPlace& place, LeaderEpoch epoch, const ProducerBatch& producer);

    // Notes that batches are about to be removed. Returns false if the marker cannot be created.
    bool begin_truncation();
    // Makes the removal durable, unless it is already. Blocks until the disk has answered.
    IoStatus sync_truncation();
    // Notes that the removal is durable.
    void end_truncation();
    // To be called after a write of several batches has failed. The part that was written and cut
    // off again may hold whole batches, which a loss of power must not bring back.
    void forget_partial_write();

    IoStatus write_epochs();
    IoStatus write_producer_snapshot();
    void reset_producers();
    IoStatus remove_snapshots_above(Offset offset);
    IoStatus remove_snapshots_below(Offset offset);
    // Rebuilds the producer state from the newest usable snapshot at or below `limit` and the
    // batches after it. Adds aborted transactions that end at or after `limit` to the transaction
    // indexes again.
    IoStatus reload_producers(Offset limit);
    // Applies the batches in [from, log end offset) to the producer state.
    IoStatus replay_producers(Offset from, Offset index_from);

    // Converts a disk error to an error for clients, and remembers it if the disk has failed.
    Error storage_error(const IoError& error) const;

    // --- integrity.cc
    // Writes the list of the segments from index `first` on.
    IoStatus write_list(std::size_t first = 0);
    IoStatus remove_list();
    IoStatus write_tail();
    // Like `storage_error`, but a missing or invalid file only brings its segment under suspicion.
    Error read_error(const Segment& segment, const IoError& error) const;
    Error damage_error(const Damage& damage) const;
    // Returns the undamaged part of a segment that has `offset`. Error: corrupt_message.
    Result<Extent> intact_extent(std::size_t index, Offset offset) const;
    // Checks a read within `extent`, for which the look-up of `from` has given `found`.
    Status verify(const Segment& segment, Extent extent, Offset from,
                  const std::optional<BatchPlace>& found, std::int64_t until) const;
    IoResult<CheckPlan> plan_check(std::size_t index);
    bool is_current(const CheckPlan& plan) const;
    IoStatus conclude(const SegmentCheck& check, WallTime now);
    // Visits the intact batches from `from` on. Damage makes what is derived from them stale.
    using BatchVisitor = std::function<IoStatus(Segment&, BatchScanner&)>;
    IoStatus replay(Offset from, const BatchVisitor& visit);
    void mark_stale_from(Offset offset);
    IoStatus learn_epochs_from(Offset from);
    IoStatus rebuild_from(Offset from);

    LogStanding current_standing() const;
    // Deletes the oldest segments. Their files are kept as `.deleted` for a while.
    IoStatus delete_segments(std::size_t count, WallTime now);
    void schedule_removal(std::vector<std::string> paths, WallTime now);
};

// Returns what a batch says about its producer. Its `producer` is no_producer_id if the batch has
// none, and for control batches other than commit and abort markers.
ProducerBatch producer_batch_of(const record::RecordBatchView& whole);

}  // namespace pabal::log
