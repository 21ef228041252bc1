// The log of one partition: segments of record batches with their indexes, the leader epoch
// history, and the state of idempotent and transactional producers. Owned by the partition's shard,
// which makes all calls; only `open` and the `run` of a prepared flush may happen on the disk pool.
// Synchronous: it waits only for the Disk port. Files and layout are Kafka's, and while a log is
// open, no `.log` file has bytes beyond the log's end, except during an append. A partition takes
// less than 1 KiB of memory while idle and a few KiB while it is written to.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/rope.h"
#include "base/time.h"
#include "log/damage.h"

namespace pabal::io {
class Disk;
class File;
}  // namespace pabal::io
namespace pabal::record {
struct ValidatedBatch;
}

namespace pabal::log {

struct CheckPlan;
struct PlannedAppend;
struct PlannedCopy;
class SegmentCheck;
class SegmentRewrite;

// The topic settings that the log needs. Durations and sizes of -1 mean "no limit".
struct LogConfig {
    std::int32_t segment_bytes = 1 << 30;
    Duration segment_age = Duration::seconds(7 * 24 * 3600);
    Duration segment_jitter;
    std::int32_t segment_index_bytes = 10 << 20;
    std::int32_t index_interval_bytes = 4096;
    std::int32_t max_message_bytes = 1'048'588;
    // A larger record in a compressed batch stops compaction and look-ups by time.
    std::int32_t max_decompressed_record_bytes = INT32_MAX;
    std::int64_t retention_bytes = -1;
    std::int64_t retention_milliseconds = 7LL * 24 * 3600 * 1000;
    bool retention_deletes = true;  // cleanup.policy contains "delete".
    bool compacted = false;         // cleanup.policy contains "compact", so offsets may have gaps.
    // A link has written to the log. Its source may have been compacted under other settings, and
    // a fail-over may have cleared the producers.
    bool linked = false;
    double min_cleanable_dirty_ratio = 0.5;
    std::int64_t min_compaction_lag_milliseconds = 0;
    std::int64_t max_compaction_lag_milliseconds = INT64_MAX;
    std::int64_t delete_retention_milliseconds = 24LL * 3600 * 1000;  // For tombstones.
    std::int64_t flush_messages = INT64_MAX;
    std::int64_t flush_milliseconds = INT64_MAX;
    Duration file_delete_delay = Duration::seconds(60);
    Duration producer_id_expiration = Duration::seconds(24 * 3600);
};

// The end of the log at the time of a checkpoint. If a `.log` file has not grown since, `open` does
// not need to read it.
struct LogStanding {
    Offset end_offset{0};
    Offset segment_base{0};           // Base offset of the segment that was active.
    std::int64_t segment_size = 0;    // Position of `end_offset` in that segment.
    std::int64_t max_timestamp = -1;  // Largest timestamp in that segment; -1 if there is none.
    Offset max_timestamp_offset{-1};  // Offset of a record with that timestamp.
    bool has_producers = false;       // If true, a producer snapshot at `end_offset` exists.
};

// How many replicas a log has, which decides what `open` does about lost data.
enum class Copies : std::uint8_t {
    unknown,  // It fails. Such a log keeps no list of its segments.
    one,      // It notes damage. A lost end counts as damage, so that no offset is used twice.
    several,  // It notes damage. A lost end is noted in the log's tail, and fetched again.
};

// The persisted state of a log besides its files. It comes from the store or from Kafka's
// checkpoint files.
struct LogCheckpoint {
    Offset log_start_offset{0};
    Offset recovery_point{0};     // All records below are known to be valid and on disk.
    Offset high_watermark{0};     // The log itself does not use it.
    bool clean_shutdown = false;  // If true, no scan is needed.
    // The machine has not rebooted since the log was last open, so the kernel has kept every write.
    // Damage that is followed by whole batches is then not the result of a lost write.
    bool writes_survived = false;
    // The log was compacted at some time, so offsets may have gaps whatever the settings say now.
    bool was_compacted = false;
    std::optional<LogStanding> standing;  // At `recovery_point`; a hint that is verified.
    // Kafka or an older pabal ran last, and has not kept the list of segments.
    bool is_foreign = false;
    bool is_by_name = false;  // From Kafka's files, which a crash may have left outdated.

    // The rest comes from the metadata.
    Copies copies = Copies::unknown;
    LeaderEpoch leader_epoch{INT32_MAX};          // No batch has a higher one.
    LogTail::State tail = LogTail::State::whole;  // At best, judging by how the broker stopped.
    // Another replica leads, and this one is not in sync, so no committed record depends on it.
    bool is_replaced = false;
};

// The source of an append. It decides which producer fields are checked (KIP-98).
enum class AppendOrigin {
    client,       // Checks epoch and sequence number.
    coordinator,  // Checks the epoch only: offsets committed in a transaction, EndTxn markers.
};

struct AppendedBatch {
    Offset base_offset;
    Offset last_offset;
    WallTime append_time;  // -1 if the topic uses create time.
    Offset log_start_offset;
    bool duplicate = false;     // The producer has sent this batch before; nothing was written.
    bool flush_is_due = false;  // A segment was closed, or `flush_messages` was reached.
};

// Written batches and their place in the log. Their bytes are `head` followed by `body`.
struct WrittenBatches {
    Offset segment_base;
    std::int64_t position = 0;  // In that segment's `.log`.
    Offset from;                // The log end offset before these batches.
    Offset end;
    Bytes head;
    Bytes body;
};

// The damage that `open` cut off, for the operator. It never includes records below the recovery
// point.
struct LogRepair {
    std::string path;  // The `.log` with the damage.
    std::int64_t position = 0;
    Offset offset;                   // The new log end offset.
    std::int64_t dropped_bytes = 0;  // Including the bytes of later segments.
    std::string reason;
};

struct TimestampAndOffset {
    WallTime timestamp;
    Offset offset;
    LeaderEpoch leader_epoch;
};

struct ReadResult {
    Rope records;  // Whole batches in one file range; the first one contains the requested offset.
    // The first batch is larger than `max_bytes`. It is included only if `at_least_one` was set.
    bool first_batch_larger_than_limit = false;
    // The read ended at `max_bytes`, at damage or at the end of a closed segment, so it would not
    // return more if the bound were higher.
    bool is_cut_short = false;
};

// Which of its batches a read checks.
enum class Checks : std::uint8_t {
    all,
    // Not those that were appended or checked lately, so that readers at the end cost no copy.
    unless_recent,
    none,  // The caller only counts bytes.
};

// A part of a segment's `.log`.
struct SegmentBytes {
    Offset base;
    std::shared_ptr<io::File> file;
    std::int64_t position = 0;
    std::int64_t end = 0;
};

// Asks for the batches that have offsets from `first` to `last`, below `bound`.
struct BatchQuery {
    Offset first;
    Offset last;
    Offset bound;  // A batch boundary.
    std::int64_t max_bytes = 0;
    bool at_least_one = false;
    bool marks_aborted = false;
};

struct ListedBatch {
    Offset first;
    Offset last;
    ProducerId transaction = no_producer_id;
    bool is_control = false;
    bool is_aborted = false;
    std::int32_t record_count = 0;  // After compaction, there may be fewer than offsets.
    FileRange bytes;
};

struct BatchListing {
    std::vector<ListedBatch> batches;
    Offset end;  // From the query's first offset up to here, the log has no other records.
};

// An aborted transaction: a read_committed consumer skips the producer's records from
// `first_offset` on.
struct AbortedTransaction {
    ProducerId producer;
    Offset first_offset;

    bool operator==(const AbortedTransaction&) const = default;
};

// The state of one producer, as in DescribeProducers (KIP-664).
struct ActiveProducer {
    ProducerId producer;
    ProducerEpoch epoch;
    std::int32_t last_sequence = -1;
    std::int64_t last_timestamp = -1;
    std::int32_t coordinator_epoch = -1;
    std::optional<Offset> transaction_start;
    std::optional<Offset> last_data_offset;  // Last offset of its newest data batch.
};

class Compaction;
struct CompactionMeans;
class ReadAhead;

// The part of a compacted log that can be cleaned: whole segments below the active segment whose
// records are stable, replicated and old enough.
struct Cleanable {
    Offset first_dirty;
    Offset end;                    // If not above `first_dirty`, there is nothing to clean.
    std::int64_t clean_bytes = 0;  // Size of the segments that were cleaned before.
    std::int64_t dirty_bytes = 0;
    bool overdue = false;  // A record is older than max.compaction.lag.ms (KIP-354).

    double dirty_ratio() const {
        const auto all = static_cast<double>(clean_bytes + dirty_bytes);
        return all > 0 ? static_cast<double>(dirty_bytes) / all : 0;
    }
};

// One flush, prepared on the shard. `run` syncs the files; it may run on the disk pool while the
// log stays in use.
class LogFlush {
public:
    IoStatus run();
    // Returns true if everything is already on disk.
    bool empty() const { return files_.empty() && !new_names_; }
    std::size_t sync_count() const { return files_.size() + (new_names_ ? 1 : 0); }
    Offset up_to() const { return standing_.end_offset; }

private:
    friend class PartitionLog;
    io::Disk* disk_ = nullptr;
    std::string directory_;
    // Files were created since the last flush, so the directory is synced too.
    bool new_names_ = false;
    std::vector<std::shared_ptr<io::File>> files_;
    LogStanding standing_;
    // The log's truncation count at the start. If it has changed, the flush does not count.
    std::uint32_t truncations_ = 0;
};

class PartitionLog {
public:
    // Opens or creates the log in `directory` and recovers everything above the checkpoint. The
    // result is a prefix of what was appended. Acknowledged records in the middle are never dropped
    // silently: see `Copies`. Blocks.
    static IoResult<std::unique_ptr<PartitionLog>> open(io::Disk& disk, std::string directory,
                                                        LogConfig config, LogCheckpoint checkpoint,
                                                        WallTime now);
    ~PartitionLog();

    // Appends one batch as the leader and assigns its offsets. The batch must have passed
    // `record::validate`. Checks the producer's sequence number (KIP-98); a duplicate of one of the
    // last five batches is recognized and not written again. Adds the written batches to `written`,
    // for a commit journal. Errors: kafka_storage_error if the disk fails (nothing is appended, and
    // the next append tries again), out_of_order_sequence_number, invalid_producer_epoch,
    // invalid_txn_state, transaction_coordinator_fenced.
    Result<AppendedBatch> append(const record::ValidatedBatch& batch, LeaderEpoch epoch,
                                 WallTime now, AppendOrigin origin = AppendOrigin::client,
                                 std::vector<WrittenBatches>* written = nullptr);
    // The same in two steps, between which the caller writes the bytes, with the result `status`.
    // Meanwhile the log may be read and flushed, but not appended to, rolled or truncated.
    Result<PlannedAppend> plan_append(const record::ValidatedBatch& batch, LeaderEpoch epoch,
                                      WallTime now, AppendOrigin origin);
    Result<AppendedBatch> complete_append(const record::ValidatedBatch& batch,
                                          const PlannedAppend& plan, IoStatus status,
                                          std::vector<WrittenBatches>* written);
    // Appends the first of some clients' batches, and those after it that can share its write.
    // Returns what `append` would for each of them, or one error if the write fails.
    std::vector<Result<AppendedBatch>> append_together(
        std::span<const record::ValidatedBatch> batches, LeaderEpoch epoch, WallTime now,
        std::vector<WrittenBatches>* written);
    // Appends batches that already have offsets and leader epochs, as a follower and the metadata
    // log do. Returns the log end offset. Ignores a partial batch at the end. Errors:
    // corrupt_message, and offset_out_of_range if the first batch begins below the log end offset.
    Result<Offset> append_as_follower(const Bytes& batches, WallTime now,
                                      std::vector<WrittenBatches>* written = nullptr);
    // The same in steps, for a caller that writes the bytes itself. `check_copy` returns the whole
    // batches. `plan_copy` takes as many of them as go into one segment. Until `complete_copy`,
    // nothing else may change the end of the log.
    Result<Bytes> check_copy(const Bytes& batches) const;
    Result<PlannedCopy> plan_copy(const Bytes& checked, WallTime now);
    Status complete_copy(const PlannedCopy& plan, IoStatus status,
                         std::vector<WrittenBatches>* written);

    // Reads whole batches, starting with the one that contains `from`, up to `bound` (a batch
    // boundary: the high watermark, last stable offset or log end offset). Returns at most
    // `max_bytes`, but at least one batch if `at_least_one` is set. A read never crosses a segment,
    // so it may return less. Errors: offset_out_of_range, corrupt_message at known damage, and
    // kafka_storage_error, also at damage that this read is the first to meet.
    Result<ReadResult> read(Offset from, Offset bound, std::int32_t max_bytes, bool at_least_one,
                            Checks checks = Checks::all, const ReadAhead* ahead = nullptr) const;
    // Returns the work that should be done on the disk pool before that read, which then takes it
    // as `ahead`. Returns null if the read would neither wait for the disk nor verify more than
    // `turn_bytes`.
    std::unique_ptr<ReadAhead> plan_read_ahead(Offset from, std::int32_t max_bytes,
                                               bool at_least_one, Checks checks,
                                               std::int64_t turn_bytes) const;

    // Like `read`, but says where each batch begins and ends.
    Result<BatchListing> list_batches(const BatchQuery& query) const;

    // Finds the first record below `bound` with a timestamp at or after `timestamp`.
    Result<std::optional<TimestampAndOffset>> find_timestamp(WallTime timestamp,
                                                             Offset bound) const;
    // Finds the first record below `bound` that has the largest timestamp (KIP-734).
    Result<std::optional<TimestampAndOffset>> find_max_timestamp(Offset bound) const;

    // Returns the offset below which read_committed consumers can read: all transactions below are
    // decided, by markers below `high_watermark`.
    Offset last_stable_offset(Offset high_watermark) const;
    // Returns the aborted transactions that a read of [from, upper) must skip, ordered by their
    // end.
    Result<std::vector<AbortedTransaction>> aborted_transactions(Offset from, Offset upper) const;
    std::vector<ActiveProducer> active_producers() const;  // Ordered by producer id.
    std::optional<ActiveProducer> active_producer(ProducerId producer) const;

    // Removes everything from `offset` on, including a batch that begins before `offset` but
    // contains it. The caller must persist checkpoint() before the next append, because an older
    // checkpoint covers removed records. It should also flush; otherwise that append blocks until
    // the truncation is durable.
    IoStatus truncate_to(Offset offset);
    // Returns true from a truncation until the next flush or append.
    bool truncation_is_unsynced() const;
    // Removes everything; the empty log starts again at `offset`.
    IoStatus truncate_fully_and_start_at(Offset offset);
    // Makes all records below `offset` unreadable, for DeleteRecords and retention. The caller must
    // persist checkpoint() before it responds.
    IoStatus raise_log_start_offset(Offset offset);
    // Rolls the segment by age, deletes segments by time, size and log start offset, and forgets
    // expired producers. Without `by_age`, nothing expires. Returns true if the log start offset
    // moved.
    IoResult<bool> apply_retention(Offset high_watermark, WallTime now, bool by_age = true);
    // Returns whether `apply_retention` would remove something, or fail, if it were called `then`.
    bool retention_is_due(Offset high_watermark, WallTime then) const;
    // Returns what compaction (KIP-58) can clean, if everything below `cleaned_up_to` is already
    // clean. An impossible `cleaned_up_to`, below the log's start or above its end, counts as
    // "nothing is clean".
    IoResult<Cleanable> cleanable(std::optional<Offset> cleaned_up_to, Offset last_stable_offset,
                                  WallTime now) const;
    // Creates a cleaning of that range, whose steps run on the disk pool. The whole range must lie
    // below the recovery point of a durable checkpoint.
    IoResult<std::unique_ptr<Compaction>> prepare_compaction(const Cleanable& range,
                                                             const CompactionMeans& means,
                                                             WallTime now);
    // Replaces segments by the segment that `compaction` has ready. Returns false if the original
    // segments no longer exist; then the cleaning is void. The caller must sync the directory.
    IoResult<bool> replace_segments(const Compaction& compaction, WallTime now);
    // Returns the files of deleted segments that are due for removal. They are kept as `.deleted`
    // for `file_delete_delay`.
    std::vector<std::string> take_deleted_files(WallTime now);
    void set_config(LogConfig config);
    // Starts leader epoch `epoch` at the log end offset: the leader's next batch belongs to it
    // (KIP-101).
    void assign_epoch(LeaderEpoch epoch);
    // Closes the active segment and starts a new one. Does nothing if the segment is empty.
    IoStatus roll(WallTime now);

    // A flush has three steps: prepare it on the shard, run it on any thread, pass it to `flushed`
    // on the shard. Then the caller persists checkpoint(). Regular flushes limit what a restart
    // after a kill must scan.
    IoResult<LogFlush> prepare_flush();
    void flushed(const LogFlush& flush);
    // Does all three steps. Everything below the returned offset is durable.
    IoResult<Offset> flush();
    // Returns the active `.log`, if a sync of this file alone makes all records durable; else null.
    std::shared_ptr<io::File> only_file_to_sync() const;
    // Bytes appended since the last prepared flush.
    std::int64_t unflushed_bytes() const;
    // Writes what a clean shutdown leaves behind: the producer snapshot and complete index files.
    // The caller then runs the flush, passes it to `flushed`, and persists checkpoint() as that of
    // a clean shutdown. No other call is allowed afterwards.
    IoResult<LogFlush> prepare_close();
    // Does all of this, without the syncs if `sync` is false.
    IoStatus close(WallTime now, bool sync = true);
    // Returns the state to persist for the next `open`.
    LogCheckpoint checkpoint() const;

    Offset log_start_offset() const;
    Offset log_end_offset() const;
    Offset recovery_point() const;
    std::int64_t size_bytes() const;
    std::size_t segment_count() const;
    const std::string& directory() const;
    // Returns the path of the `.log` that contains `offset`, for messages.
    std::string file_of(Offset offset) const;
    // Tells the log that the caller has renamed its directory, for a deletion or a move.
    void renamed(std::string directory);
    const LogConfig& config() const;
    // Returns false after a failed write that could not be undone. Only reopening the log helps.
    bool usable() const;
    // Returns why a read or write failed because of the disk (io::is_disk_failure), or "".
    const std::string& disk_failure() const;
    std::optional<LeaderEpoch> latest_epoch() const;
    // Returns the largest known epoch at or below `epoch` and its end offset (KIP-101, KIP-320).
    struct EpochEnd {
        LeaderEpoch epoch;
        Offset end_offset;

        bool operator==(const EpochEnd&) const = default;
    };
    std::optional<EpochEnd> end_of_epoch(LeaderEpoch epoch) const;
    // Returns the leader epoch of the record at `offset`, if known.
    std::optional<LeaderEpoch> epoch_of(Offset offset) const;

    // The repair that `open` made; nothing if the log was intact.
    const std::optional<LogRepair>& repair() const;

    // --- damage (integrity.cc)
    // Returns the damage above the log start offset, in ascending order.
    std::vector<Damage> damage() const;
    // Returns the first damage that ends above `offset`.
    std::optional<Damage> damage_after(Offset offset) const;
    // Whether there is any, or the log's derived state still shows its effects.
    bool is_damaged() const;
    bool is_compacted() const;
    const LogTail& tail() const;
    // Notes that the tail is whole again.
    IoStatus caught_up();
    // `action` is called when a segment comes under suspicion, possibly in the midst of a read.
    void on_suspicion(std::function<void()> action);
    void suspect_all() const;
    // Segments are named by their base offsets.
    std::optional<Offset> suspected_segment() const;
    std::vector<Offset> segment_bases() const;
    // Makes reads check all batches that exist now.
    void forget_recent();
    IoResult<CheckPlan> plan_check(Offset segment);
    // Takes the verdict of a finished check, and rebuilds what is wrong among the derived files.
    // May roll the log.
    IoStatus conclude(const SegmentCheck& check, WallTime now);
    // Returns the derived files that were damaged and rebuilt since the last call.
    std::vector<std::string> take_rebuilt_files();
    // The segment must lie below the recovery point of a durable checkpoint.
    IoResult<std::unique_ptr<SegmentRewrite>> prepare_rewrite(Offset segment);
    IoStatus replace_segment(const SegmentRewrite& rewrite);
    // Rebuilds what was derived across damage, if that is healed, truncated or deleted by now.
    IoStatus rebuild_if_healed();
    // Returns the bytes from `first` to the end of the last segment that begins below `end`.
    IoResult<std::vector<SegmentBytes>> files_between(Offset first, Offset end) const;

    struct State;

private:
    friend class LogCopy;
    explicit PartitionLog(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace pabal::log
