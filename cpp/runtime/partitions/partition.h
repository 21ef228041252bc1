// One partition that this broker holds: its log, its leader or follower state, and everything that
// waits for it. It leads or follows as the metadata says; a fetcher copies the leader's records to
// a follower. Lives on one shard. Small appends are synchronous writes, others let the shard do
// other work; syncs run on the disk pool. Held by shared_ptr: a task that suspends keeps the
// partition alive, and finds it without a log if the topic was deleted, the disk failed or the log
// moved to another shard meanwhile.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/error_code.h"
#include "base/ids.h"
#include "base/log.h"
#include "base/result.h"
#include "base/rope.h"
#include "base/time.h"
#include "io/condition.h"
#include "io/task.h"
#include "io/turnstile.h"
#include "log/partition_log.h"
#include "record/validation.h"
#include "replication/copy.h"
#include "replication/fitness.h"
#include "replication/follower.h"
#include "replication/leader.h"
#include "runtime/partitions/partition_observer.h"
#include "runtime/partitions/recent_markers.h"
#include "runtime/partitions/refused_batches.h"
#include "runtime/partitions/topic_config.h"
#include "runtime/storage/journal_writer.h"
#include "runtime/storage/set_aside.h"

namespace pabal::io {
class CacheMisses;
class Gate;
}  // namespace pabal::io

namespace pabal::runtime {

struct LogDirectory;
struct PartitionContext;
struct PendingRead;
struct Storage;

// The outcome of an append.
struct AppendOutcome {
    ErrorCode error = ErrorCode::none;
    std::string message;                             // Empty for the error's default text.
    std::vector<record::RecordError> record_errors;  // KIP-467.
    Offset base_offset{-1};
    Offset end_offset{-1};  // After the last record.
    WallTime append_time;   // -1 with create time.
    Offset log_start_offset{-1};
    // The records are synced before they are acknowledged.
    bool awaits_flush = false;
    std::uint32_t reign = 0;  // Partition::reign at the append.
    bool shared_its_write = false;
    // A duplicate in a transaction, which a successor of this leader may have ended meanwhile.
    bool needs_confirmation = false;
};

struct ReadOutcome {
    ErrorCode error = ErrorCode::none;
    Offset high_watermark{-1};
    Offset last_stable_offset{-1};
    Offset log_start_offset{-1};
    Offset readable_end{-1};  // The reader may not read beyond this offset.
    std::optional<replication::EpochEnd> diverging;
    // The replica that the consumer should fetch from (KIP-392).
    BrokerId preferred_read_replica = no_broker;
    bool throttled = false;    // The records count for the leaders' replication quota.
    bool held_back = false;    // There are records, but that quota is used up.
    bool awaits_disk = false;  // There are records, but the PendingRead has not finished.
    // Readable records were left out, or appended ones would be: the reader is behind.
    bool is_cut_short = false;
    bool awaits_next_fetch = false;  // Of this follower, for `confirm_leadership`.
    Rope records;
    // Only for reads with read_committed.
    std::vector<log::AbortedTransaction> aborted_transactions;
    replication::TombstoneBounds tombstones{};  // Only for the followers of a compacted log.
};

// Who writes fetched batches to their file. A write can block while the file is being flushed,
// which a backlog causes all the time.
enum class Writer : std::uint8_t { shard, disk_pool };

// The outcome of appending fetched records to a follower.
struct ReplicateOutcome {
    ErrorCode error = ErrorCode::none;
    std::string message;
    bool start_moved = false;   // The log start offset moved. Synced before the next fetch.
    bool awaits_flush = false;  // The records are synced before the next fetch.
};

// The work of handling a batch, apart from its size, expressed in bytes.
inline constexpr std::size_t batch_overhead_bytes = 4096;

// The state of a partition on its way to another shard.
struct MovingPartition {
    std::unique_ptr<log::PartitionLog> log;
    replication::PartitionLeader leader;
    replication::Leadership leadership;
    Offset flush_target;
    Offset durable_end;
    std::optional<Offset> compacted_end;
    RefusedBatches refused;
    replication::Tombstones tombstones;
    bool names_synced;
    std::unique_ptr<replication::PartitionCopy> copy;
    bool awaits_reset;
    std::int32_t repair_count;
};

class Partition : public std::enable_shared_from_this<Partition>, public JournaledLog {
public:
    // `context`, `directory` and `journal` outlive this object. `journal` may be null.
    Partition(PartitionContext* context, std::shared_ptr<const std::string> topic_name,
              TopicPartition id, LogDirectory* directory, JournalWriter* journal,
              std::shared_ptr<const TopicConfig> config);
    ~Partition() override;
    Partition(const Partition&) = delete;
    Partition& operator=(const Partition&) = delete;

    const TopicPartition& id() const { return id_; }
    const std::string& topic_name() const { return *topic_name_; }
    LogDirectory* directory() const { return directory_; }
    const std::shared_ptr<const TopicConfig>& config() const { return config_; }
    PartitionObservers* observers() { return &observers_; }
    // Null before the log is opened, and after its disk failed or its topic was deleted.
    const log::PartitionLog* log() const { return log_.get(); }
    bool deleted() const { return deleted_; }
    // Why log() is null: KAFKA_STORAGE_ERROR; UNKNOWN_TOPIC_OR_PARTITION if the topic was deleted;
    // NOT_LEADER_OR_FOLLOWER if the partition moved to other brokers or another shard.
    ErrorCode unavailable() const;

    bool leads() const { return leader_ && leader_->leads(); }
    LeaderEpoch leader_epoch() const { return leader_ ? leader_->epoch() : no_leader_epoch; }
    BrokerId leader() const { return leader_ ? leader_->leader() : no_broker; }
    Offset high_watermark() const { return leader_ ? leader_->high_watermark() : Offset(0); }
    Offset last_stable_offset() const;
    // The offset up to which a consumer with this isolation level may read.
    Offset readable_end(replication::Isolation isolation) const;
    // FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, or why there is no log.
    ErrorCode check_leads(LeaderEpoch current) const;
    // OFFSET_NOT_AVAILABLE until a new leader knows what earlier leaders had committed.
    ErrorCode end_is_known() const;

    // Why an append would be rejected, whatever it contains: NOT_ENOUGH_REPLICAS,
    // NOT_LEADER_OR_FOLLOWER, POLICY_VIOLATION because of a link, or why there is no log.
    ErrorCode may_append(replication::RequiredAcks acks,
                         log::AppendOrigin origin = log::AppendOrigin::client) const;
    // Validates and appends a producer's batch. The records are in the log when the call returns.
    // If must_wait(), `acknowledged` says when they may be acknowledged.
    AppendOutcome append(const Bytes& records, replication::RequiredAcks acks, bool zstd_allowed);
    // The same without validation, for batches of this broker: coordinators' records and markers.
    AppendOutcome append_trusted(const Bytes& batch, replication::RequiredAcks acks,
                                 log::AppendOrigin origin);
    // Whether `append` may be called for this batch: it is little work, and no append is under way.
    bool appends_at_once(const Bytes& records) const;
    // Like `append`, for any batch: long work is done in slices or on other threads. Fails with
    // CONCURRENT_TRANSACTIONS if `allowed` returns false right before the write.
    io::Task<AppendOutcome> append_in_turns(Bytes records, replication::RequiredAcks acks,
                                            bool zstd_allowed, std::function<bool()> allowed);
    // Like `append` and `append_in_turns`, but a small batch waits for `append_waiting`, which
    // writes it together with those that arrive meanwhile, and only then sets `outcome`. The caller
    // must call that function before it reads or destroys `outcome`.
    void append_soon(const Bytes& records, replication::RequiredAcks acks, bool zstd_allowed,
                     AppendOutcome* outcome);
    io::Task<void> append_soon_in_turns(Bytes records, replication::RequiredAcks acks,
                                        bool zstd_allowed, std::function<bool()> allowed,
                                        AppendOutcome* outcome);
    void append_waiting();
    // For batches that the caller refuses, so that the producer's later ones do not overtake them.
    AppendOutcome refuse(const Bytes& records, ErrorCode error);
    void note_refused(const RefusedBatch& batch);
    // Held by an append that suspends in its write. Whatever else changes the end of a log passes
    // through it, except fetchers and coordinators.
    io::Turnstile* writers() { return &writers_; }
    // Whether a transaction of this producer and epoch is open in this partition.
    bool has_open_transaction(ProducerId producer, ProducerEpoch epoch) const;
    // The transaction markers that were written while this broker led. After a producer's marker,
    // its participation in a transaction has to be verified again.
    const RecentMarkers& markers() const { return markers_; }
    // Whether `appended` cannot be acknowledged at once.
    bool must_wait(const AppendOutcome& appended, replication::RequiredAcks acks) const;
    // Ends when the records below `end`, appended in `reign`, may be acknowledged: with acks=all
    // they are below the high watermark, and with `awaits_flush` they are synced. REQUEST_TIMED_OUT
    // at the deadline; NOT_LEADER_OR_FOLLOWER or KAFKA_STORAGE_ERROR if that cannot happen any
    // more; NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    io::Task<ErrorCode> acknowledged(Offset end, bool awaits_flush, std::uint32_t reign,
                                     replication::RequiredAcks acks, Instant deadline);
    // Ends when the in-sync followers have shown that they still followed in `reign` at the time of
    // this call. Fails like `acknowledged`.
    io::Task<ErrorCode> confirm_leadership(std::uint32_t reign, Instant deadline);
    std::uint32_t reign() const { return reign_; }

    // The records for a consumer at `place`, as ranges of files that are not read yet. A reader
    // that passes `pending`, and keeps it between its reads, does not make the shard wait for the
    // disk: such a read sets `awaits_disk` instead, and is to be repeated after `prepare_read`.
    ReadOutcome read(const replication::ReadPlace& place, replication::Isolation isolation,
                     std::int32_t max_bytes, bool at_least_one,
                     replication::Reader reader = replication::Reader::consumer,
                     std::shared_ptr<PendingRead>* pending = nullptr) const;
    // The same without the control record of a fail-over, for a consumer that may not know control
    // records and hand it to its application.
    ReadOutcome read_without_resets(const replication::ReadPlace& place,
                                    replication::Isolation isolation, std::int32_t max_bytes,
                                    bool at_least_one,
                                    std::shared_ptr<PendingRead>* pending = nullptr) const;
    // The same for a follower, up to the log end offset. With `is_new`, the leader takes over from
    // `fetch` what the follower holds, unless their logs diverge. Returns no records while the
    // leaders' replication quota is exceeded.
    ReadOutcome read_as_follower(const replication::ReadPlace& place,
                                 const replication::FollowerFetch& fetch, bool is_new,
                                 std::int32_t max_bytes, bool at_least_one,
                                 std::shared_ptr<PendingRead>* pending = nullptr);
    // Whether this follower's fetches count for the followers' replication quota.
    bool throttled_as_follower() const;
    // The best in-sync replica for a consumer in `rack` (KIP-392); -1 for the leader.
    BrokerId preferred_read_replica(std::string_view rack, Offset offset) const;

    // DeleteRecords: makes everything below `offset` unreadable; -1 stands for the high watermark.
    // Returns the new log start offset; OFFSET_OUT_OF_RANGE, POLICY_VIOLATION, KAFKA_STORAGE_ERROR.
    // The caller awaits Partitions::checkpoints_synced before it responds.
    Result<Offset> delete_records(Offset offset);
    // The lowest log start offset of the live replicas.
    Offset low_watermark() const;
    // Ends when the low watermark has reached `offset`. REQUEST_TIMED_OUT, NOT_LEADER_OR_FOLLOWER,
    // KAFKA_STORAGE_ERROR.
    io::Task<ErrorCode> deleted_everywhere(Offset offset, Instant deadline);

    // The leader epoch of the last batch; on the leader, the current one (KIP-320).
    std::optional<LeaderEpoch> latest_epoch() const;
    // The end offset of `epoch`, or of the largest epoch below it in the log. Nothing if `epoch` is
    // newer than all.
    std::optional<replication::EpochEnd> end_of_epoch(LeaderEpoch epoch) const;

    // --- reads that the disk pool prepares (partition_loads.cc)
    // Runs a read that is due, after which it is finished, or due again because it needs the disk.
    // `reader` only tells whose turn it is. Notifies `observer`, which may be null.
    io::Task<void> prepare_read(std::weak_ptr<PendingRead> pending, const void* reader,
                                const PartitionObserver* observer);
    io::Task<void> load(io::CacheMisses* misses);
    // Repeats `attempt`, which reads the log, until it finds all that it needs in the page cache.
    // The partition may change or lose its log in between.
    io::Task<void> without_blocking(std::function<void()> attempt);
    // PartitionLog::read in that way. NOT_LEADER_OR_FOLLOWER if the log was closed or truncated.
    io::Task<Result<log::ReadResult>> read_log(Offset from, Offset bound, std::int32_t max_bytes);

    // --- as a follower
    // The leader in the metadata, also without a log.
    BrokerId metadata_leader() const { return leadership_.leader; }
    // Another broker leads, and the log is open.
    bool follows() const { return log_ && leader() != no_broker && !leads(); }
    // Where the next fetch begins. `epoch` is the leader epoch of the broker that is asked.
    replication::FollowerPlace ask(replication::PartitionFollower* follower,
                                   LeaderEpoch epoch) const;
    // What to do with the log after that broker's response.
    replication::FollowerStep answered(const replication::PartitionFollower& follower,
                                       const replication::LeaderAnswer& answer,
                                       LeaderEpoch epoch) const;
    replication::FollowerStep bounds_told(const replication::PartitionFollower& follower,
                                          replication::LogBounds leader, LeaderEpoch epoch) const;
    // Appends fetched batches unchanged, then takes over the leader's high watermark and log start
    // offset. Empties the log instead if it may have missed tombstones. Suspends only while the
    // disk pool writes. Responses that arrive meanwhile are outdated, and the observers are told
    // afterwards, so that their fetchers ask again.
    io::Task<ReplicateOutcome> replicate(Bytes batches, replication::LeaderAnswer answer,
                                         Writer writer = Writer::shard);
    // Truncate the log where it diverges from the leader's; `truncate_fully` restarts it at
    // `offset`. The caller awaits Partitions::checkpoints_synced before the next fetch.
    IoStatus truncate(Offset offset);
    IoStatus truncate_fully(Offset offset);
    // Ends when everything below `end` is durable, in the journal or the partition's own files.
    // Errors as for `acknowledged`.
    io::Task<ErrorCode> durable(Offset end, Instant deadline);
    // Ends when everything below `end` is synced in the partition's own files.
    io::Task<ErrorCode> flushed(Offset end, Instant deadline);
    // Flushes the log and makes the journal forget its records so far, if it has any. False if that
    // failed or took too long.
    io::Task<bool> leave_journal(Instant deadline);
    // Makes sure that no start scans the segments below `end` or replays the journal into them, so
    // that they can be replaced. False if that failed or took too long.
    io::Task<bool> settle_below(Offset end, Instant deadline);
    // Whether the next fetch may acknowledge the whole log. After a truncation, and if
    // each record is synced, that is false until the log is synced, which this call requests.
    bool may_claim_end();

    // --- as the leader of a copy (partition_copy.cc)
    // This broker leads, and a link is to fetch the partition from another cluster.
    bool copies() const;
    // What this leader knows about the source.
    replication::PartitionCopy& copy();
    // See PartitionCopy.
    replication::FollowerStep restrain(replication::FollowerStep step, LeaderEpoch source_epoch);
    void source_listed(const Result<Offset>& end, LeaderEpoch epoch, Instant asked, WallTime when);
    // Like `replicate`, for batches of the source's leader in `source_epoch`.
    io::Task<ReplicateOutcome> append_copied(Bytes batches, replication::LeaderAnswer answer,
                                             LeaderEpoch source_epoch, Writer writer);
    // The largest timestamp in the log, or when the link created the topic. Reads the disk.
    WallTime last_written() const;
    // The topic has failed over, but the disk refused the records that complete this.
    bool awaits_reset() const { return awaits_reset_; }

    // --- whether it can commit (partition_condition.cc)
    // Empty unless this broker leads.
    std::span<const replication::Follower> followers() const;
    // See Fitness. Zero for an only copy, since nobody could take it over.
    Duration sync_wait(Instant now);
    // Clients get NOT_LEADER_OR_FOLLOWER, although replication goes on.
    bool is_superseded() const { return is_superseded_; }
    // To be called when the successors of this broker, or the in-sync replicas, have changed.
    void follow_successors();

    // --- what a disk has lost or damaged (partition_condition.cc)
    // Names the partition in each line.
    Logger logger() const;
    const replication::Leadership& leadership() const { return leadership_; }
    const replication::Fitness& fitness() const { return fitness_; }
    bool is_incomplete() const;
    // Another broker leads, and this replica is not in sync. Needs no log.
    bool is_replaced() const;
    // How often the replica was healed, rebuilt a file or caught up after a loss.
    std::int32_t repair_count() const { return repair_count_; }
    // All of the following need the log.
    bool withdraws() const;
    void write_failed();
    void check_room();
    // These three need a pass of `writers`.
    IoStatus checked(const log::SegmentCheck& check);
    IoStatus rewritten(const log::SegmentRewrite& rewrite);
    IoStatus finish_healing();
    // An operator agrees to lose what no replica has of the damage that is known now.
    void give_up_damage();
    // Returns the end of such a range, if one has `offset`.
    std::optional<Offset> gives_up(Offset offset) const;
    // Whether every leader has this log's records below `end`.
    bool has_committed(Offset end) const;
    // Whether a follower may take the step now. It removes committed records only after an unclean
    // election, and once they are set aside, which this call begins.
    bool may_truncate(const replication::FollowerStep& step);
    io::Task<IoStatus> set_aside(Offset first, Offset end, SetAside why);

    // --- the in-sync replicas
    // The change to request from the controller, if any. It is pending from then on.
    std::optional<replication::IsrChange> next_isr_change();
    // Whether `change` is still pending.
    bool awaits(const replication::IsrChange& change) const {
        return log_ && leads() && leader_->awaits(change);
    }
    void isr_answered(const replication::IsrChange& change, const replication::IsrAnswer& answer);

    // --- for Partitions: how it follows the metadata
    // Takes over the open log. There is none before this call and after `shut`.
    void opened(std::unique_ptr<log::PartitionLog> log, Offset high_watermark);
    void lead(const replication::Leadership& leadership);
    // To be called when brokers or their log directories have failed or returned.
    void judge_followers();
    void set_config(std::shared_ptr<const TopicConfig> config);
    // Stops leading, because the broker stops. All waits end.
    void resign();
    // Returns the log to its caller, which closes it, opens it again or drops it. All waits end.
    std::unique_ptr<log::PartitionLog> shut();
    // Drops the log, because the topic was deleted or the partition has moved to other brokers. If
    // the journal is returned, it has to be written before the directory may be removed.
    JournalWriter* leave(bool moved_away);

    // --- moving to another shard (partition_move.cc)
    // Returns the work of appends and reads since the last call, in bytes.
    std::uint64_t take_load() { return std::exchange(load_bytes_, 0); }
    // Waits until no flush is running and the shard's journal has forgotten the partition.
    io::Task<void> detach_from_disk(Instant deadline);
    // Gives up the log. Returns null if something is still using it.
    std::unique_ptr<MovingPartition> hand_over();
    void take_over(MovingPartition moving);

    // --- moving to another log directory (directory_moves.h)
    // No further record becomes durable from the end of this wait until `resume_flushes`.
    io::Task<void> pause_flushes();
    void resume_flushes();
    void change_directory(LogDirectory* directory) { directory_ = directory; }
    // Leaves the old directory's journal, once the log is durable without it. `journal` may be
    // null.
    void change_journal(JournalWriter* journal);

    // --- for what keeps the log in order
    // Changes when the log is opened again. Tasks that work on the old log must end then.
    std::uint32_t log_generation() const { return log_generation_; }
    log::PartitionLog* writable_log() { return log_.get(); }
    // The topic was deleted in this leader epoch, and is undeleted. Coordinators have written no
    // markers meanwhile, so whichever replica leads aborts the transactions that were open.
    void set_deleted_epoch(LeaderEpoch epoch) { deleted_epoch_ = epoch; }
    // The offset below which the log is compacted; nothing if it never was.
    std::optional<Offset> compacted_end() const { return compacted_end_; }
    void set_compacted_end(std::optional<Offset> end) { compacted_end_ = end; }
    // See replication::Tombstones. Both need the log.
    Offset replicated_end() const { return tombstones_.replicated_end(*leader_); }
    void tombstones_removed_below(Offset end) { tombstones_.removed_below(end); }
    void save_checkpoint();
    // The same if the high watermark has moved and other replicas depend on it.
    void save_high_watermark();
    // Deletes the segments that retention.ms, retention.bytes or DeleteRecords allow to.
    void apply_retention();
    // Whether that may change something if it is called `then`.
    bool retention_is_due(WallTime then) const;
    // Removes the files of deleted segments once file.delete.delay.ms is over.
    void remove_deleted_segments();
    // Removes followers that have stopped fetching from the in-sync replicas.
    void check_followers();
    // True if the log's disk has failed. Then its directory goes offline.
    bool check_disk() const;

private:
    struct Waiter {
        Offset committed;
        Offset durable;
        Offset low_watermark;
        io::Gate* gate;
        Offset flushed{0};
        std::optional<Instant> led_at{};
    };

    // What a flush syncs. The active `.log` alone is enough for an acknowledgement, but only a
    // whole flush moves the recovery point and frees the journal.
    enum class Flush : std::uint8_t { none, active_log, whole };

    struct WaitingBatch {
        record::ValidatedBatch batch;
        replication::RequiredAcks acks;
        std::uint32_t reign;
        AppendOutcome* outcome;
    };

    replication::LogBounds bounds() const;
    bool satisfied(const Waiter& waiter) const;
    bool has_room_for(const Bytes& batches);
    Error no_room() const;
    AppendOutcome append_validated(const record::ValidatedBatch& batch, log::AppendOrigin origin,
                                   WallTime now);
    void add_waiting(WaitingBatch waiting);
    ErrorCode may_write(const WaitingBatch& waiting) const;
    // Appends the first of the batches, and those that can share its write. Returns their number.
    std::size_t append_some(std::span<const WaitingBatch> waiting);
    // Returns the refusal of a batch that would overtake another, or for which there is no room.
    std::optional<AppendOutcome> hold_back(const record::ValidatedBatch& batch,
                                           log::AppendOrigin origin);
    record::ValidationRules rules(bool zstd_allowed) const;
    AppendOutcome rejected(const Bytes& records, const record::RejectedBatch& batch);
    io::Task<AppendOutcome> append_in_slices(record::ValidatedBatch batch);
    io::Task<IoStatus> write_in_turns(const log::PlannedAppend* plan);
    AppendOutcome conclude(const record::ValidatedBatch& batch,
                           const Result<log::AppendedBatch>& appended,
                           const std::vector<log::WrittenBatches>& written);
    bool is_eligible(const replication::Follower& follower) const;
    ReadOutcome read_up_to(const replication::Readable& readable, Offset from,
                           replication::Isolation isolation, std::int32_t max_bytes,
                           bool at_least_one, std::shared_ptr<PendingRead>* pending,
                           log::Checks checks = log::Checks::unless_recent,
                           bool is_urgent = false) const;
    Status read_records(Offset from, replication::Isolation isolation, std::int32_t max_bytes,
                        bool at_least_one, log::Checks checks, const log::ReadAhead* ahead,
                        ReadOutcome* outcome) const;
    io::Task<ErrorCode> wait_for(Waiter waiter, std::uint32_t reign, Instant deadline);
    ErrorCode note_follower(const replication::FollowerFetch& fetch);
    void advance();
    void committed();
    void wake(bool all);
    void changed(PartitionObserver::Interest what = PartitionObserver::Interest::standing);
    void count_unflushed();
    void want_isr_change();
    io::Task<void> remove_segments_after(Duration delay);
    replication::PartitionCopy::Consent consent() const;
    // Returns the first offset that fetched batches skip, because compaction has removed it.
    std::optional<Offset> first_gap(const Bytes& batches) const;
    bool may_have_missed_tombstones(const Bytes& batches, const replication::LeaderAnswer& answer);
    io::Task<Result<Offset>> append_on_pool(Bytes batches, WallTime now,
                                            std::vector<log::WrittenBatches>* written);
    replication::Leadership accepted_leadership();
    void watch_log();
    void report_findings(const std::vector<log::Damage>& known);
    IoStatus change_log(const std::function<IoStatus()>& change);
    bool predates_unclean_election() const;
    // Begins to set the log aside from `first` on, and returns true once that is done.
    bool ensure_set_aside(Offset first, SetAside why);
    io::Task<void> set_tail_aside(Offset first, SetAside why);
    void remove_replaced_log(Offset leader_high_watermark);
    bool lacks_reset() const;
    void complete_fail_over();
    // Aborts the open transactions that began up to `last_epoch`. Returns false if it cannot write.
    bool abort_transactions(const std::string& cause, LeaderEpoch last_epoch,
                            std::int32_t least_coordinator_epoch);

    // --- what survives a loss of power (partition_durability.cc)
    // True with flush.messages=1, and by default where no other machine has the records.
    bool syncs_each_record() const;
    // To be called when that may have become true.
    void sync_backlog();
    // The high watermark may not pass this offset. If each record is synced, it is the end of the
    // durable records, so that a loss of power cannot remove records that were read.
    Offset committable_end() const;
    JournalWriter* usable_journal() const;
    // Flushes appended records as flush.messages demands, or adds `written` to the journal.
    void make_durable(const std::vector<log::WrittenBatches>& written);
    // Whether a commit or a flush that was asked for will make the records below `end` durable.
    bool becomes_durable(Offset end) const;
    bool flushing() const override;
    bool needs_journal(std::uint32_t life, Offset end) const override;
    bool journaled(std::uint32_t life, Offset from, Offset end) override;
    void made_durable() override;
    void note_durable();
    void begin_life();
    io::Task<ErrorCode> wait_for_disk(Waiter waiter, Instant deadline);
    void want_flush() override { want(Flush::whole); }
    void want(Flush flush);
    io::Task<void> flush_while_wanted();
    io::Task<void> sync_active_log(std::shared_ptr<io::File> file);

    PartitionContext* context_;
    Storage* storage_;
    std::shared_ptr<const std::string> topic_name_;
    TopicPartition id_;
    LogDirectory* directory_;
    JournalWriter* journal_;
    std::shared_ptr<const std::string> directory_name_;
    std::shared_ptr<const TopicConfig> config_;
    std::unique_ptr<log::PartitionLog> log_;
    std::uint32_t log_generation_ = 0;  // Counts the logs that stood in log_.
    std::optional<replication::PartitionLeader> leader_;
    replication::Leadership leadership_;
    std::vector<Waiter> waiters_;
    PartitionObservers observers_;
    io::Turnstile writers_;
    bool appends_on_pool_ = false;
    std::vector<WaitingBatch> waiting_;  // Empty while a write in turns is under way.
    std::size_t waiting_bytes_ = 0;
    io::Condition flush_ended_;
    mutable std::uint64_t load_bytes_ = 0;
    std::optional<Offset> compacted_end_;
    Offset flush_target_{0};  // flush.messages demands that everything below is synced.
    // Everything below is durable. Decreases only when the log is truncated.
    Offset durable_end_{0};
    // The last stretch without gaps in the journal.
    Offset journaled_from_{0};
    Offset journaled_end_{0};
    std::uint32_t life_ = 0;      // Counts how often the log was opened or truncated.
    bool journaled_ = false;      // The journal may have records of this partition.
    bool reset_pending_ = false;  // The journal may have truncated records, and has to forget them.
    Offset saved_high_watermark_{0};  // In the last checkpoint.
    std::uint32_t reign_ = 0;         // Counts how often this broker stopped leading the partition.
    replication::Fitness fitness_;
    std::vector<log::Damage> given_up_;
    // From which offset on the log was set aside, and for the leader of which epoch.
    std::optional<std::pair<Offset, LeaderEpoch>> set_aside_;
    bool sets_aside_ = false;
    // The folders of the logs that are being copied anew, and where the longest of them ended.
    std::vector<std::string> replaced_logs_;
    Offset replaced_end_{0};
    std::int32_t repair_count_ = 0;
    RecentMarkers markers_;
    std::optional<Instant> leadership_doubted_;  // The newest `confirm_leadership` that waits.
    RefusedBatches refused_;
    replication::Tombstones tombstones_;
    std::unique_ptr<replication::PartitionCopy> copy_;  // Null unless it leads a copy.
    std::optional<LeaderEpoch> deleted_epoch_;
    bool awaits_reset_ = false;
    bool is_superseded_ = false;
    Flush running_flush_ = Flush::none;
    Flush wanted_flush_ = Flush::none;
    bool flushes_paused_ = false;
    bool deleted_ = false;
    bool moved_away_ = false;    // Deleted here because it moved to other brokers or another shard.
    bool names_synced_ = false;  // The directory's name and partition.metadata are durable.
};

}  // namespace pabal::runtime
