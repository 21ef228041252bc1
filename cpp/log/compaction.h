// One cleaning of a compacted log (KIP-58, KIP-354, KIP-534). It reads the dirty segments to find
// the newest offset of each key. Then it rewrites the segments below that point without superseded
// records, and merges small segments. PartitionLog::prepare_compaction creates it on the shard;
// PartitionLog::replace_segments puts finished segments in place, also on the shard. Each `step` in
// between is bounded and runs on the disk pool while the log stays in use. It only reads closed
// segments and only writes `.cleaned` files.
//
// Offsets never change. A batch keeps its first and last offset even if it loses records. A batch
// without records stays if it holds the last sequence number of a producer, or if the cleaning ends
// with it. A legacy message becomes a batch of magic 2 with the same codec, which spans only its
// remaining records (KIP-724).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "log/batch_records.h"
#include "log/intact_batches.h"
#include "log/key_map.h"
#include "log/partition_log.h"
#include "log/segment.h"
#include "record/compression.h"
#include "record/record.h"

namespace pabal::log {

// Settings and limits that the broker gives to a cleaning.
struct CompactionMeans {
    std::size_t key_map_bytes = 128 << 20;
    double key_map_load_factor = 0.9;
    DigestSecret secret;
    // Tombstones and markers from this offset on do not age, because a replica may lack them.
    Offset replicated_end{INT64_MAX};
};

// A closed segment that is read.
struct CompactionSource {
    Offset base;
    Offset end;  // The base offset of the next segment.
    std::int64_t size = 0;
    std::int64_t index_bytes = 0;  // Size of the larger of its two indexes.
    std::shared_ptr<io::File> file;
    OffsetChecksums checksums;
};

// Everything that a cleaning needs to know about its log, collected on the shard.
struct CompactionPlan {
    io::Disk* disk = nullptr;
    std::string directory;
    LogConfig config;
    CompactionMeans means;
    WallTime now;
    Offset first_dirty;
    Offset end;                             // Exclusive: records from here on stay as they are.
    std::vector<CompactionSource> sources;  // From the start of the log up to `end`.
    std::vector<AbortedTransactionEntry> aborted;  // Ordered by first offset.
    std::map<ProducerId, ActiveProducer> producers;
    // How often the log was truncated or healed. If that has changed, the cleaning is void.
    std::uint32_t truncations = 0;
};

// A rewritten segment, complete and synced under its `.cleaned` names.
struct CleanedSegment {
    Offset base;
    // Base offsets of the replaced segments; the first one is `base`.
    std::vector<Offset> replaces;
    SegmentFiles files;
    TimestampOffset max_timestamp;
    OffsetChecksums checksums;
};

class Compaction {
public:
    explicit Compaction(CompactionPlan plan);
    ~Compaction();
    Compaction(const Compaction&) = delete;
    Compaction& operator=(const Compaction&) = delete;

    enum class Progress {
        working,
        segment_ready,  // PartitionLog::replace_segments must take `cleaned` before the next step.
        finished,
    };
    // Reads or writes about `bytes`. An error without errno means that the log is damaged, and its
    // message names the place. After any error only `discard` may be called.
    IoResult<Progress> step(std::int64_t bytes);
    const CleanedSegment& cleaned() const { return cleaned_; }
    // Removes files that were written but not put in place. Blocks.
    void discard();

    const CompactionPlan& plan() const { return plan_; }
    // The offset below which the log is clean, once finished. It is less than the plan's end if the
    // keys did not fit into the map.
    Offset clean_end() const { return latest_ + 1; }
    // The end of the tombstones and markers that have expired so far.
    Offset expired_end() const { return expired_end_; }
    // The number of batches with tombstones or markers that wait for a replica.
    std::int64_t held_count() const { return held_count_; }
    // Returns the bytes that were read and written since the last call.
    std::int64_t take_io_bytes() { return std::exchange(io_bytes_, 0); }
    std::int64_t bytes_before() const { return bytes_before_; }
    std::int64_t bytes_after() const { return bytes_after_; }

private:
    // Decides which batches and markers of transactions can be removed. A marker can go only after
    // all records of its transaction are gone.
    class Transactions {
    public:
        explicit Transactions(const std::vector<AbortedTransactionEntry>* aborted)
            : aborted_(aborted) {}
        // Sets `kept` to the transaction if its abort marker must stay.
        bool may_discard(const record::RecordBatchView& whole,
                         std::optional<AbortedTransactionEntry>* kept = nullptr);

    private:
        struct Ongoing {
            AbortedTransactionEntry entry;
            bool has_batches = false;
        };
        bool may_discard_marker(const record::RecordBatchView& whole,
                                std::optional<AbortedTransactionEntry>* kept);

        const std::vector<AbortedTransactionEntry>* aborted_;
        std::size_t next_ = 0;
        std::map<ProducerId, Ongoing> ongoing_aborted_;
        std::map<ProducerId, bool> ongoing_committed_;
    };
    enum class Phase { mapping, cleaning, closing, handing_over, finished };
    struct Output;

    // Reads the next batch of the source and checks its checksum. Returns false at the end.
    IoResult<bool> next_batch(const CompactionSource& source);
    // Returns the records of the current batch.
    IoResult<BatchRecords> open_records(const CompactionSource& source);
    IoError damaged(const CompactionSource& source, const std::string& what) const;

    IoStatus map_some();
    // Returns false if the map is full.
    IoResult<bool> map_batch(const CompactionSource& source);
    void make_groups();
    IoStatus clean_some();
    IoStatus clean_batch(const CompactionSource& source);
    bool is_last_of_producer(const record::RecordBatchView& batch) const;
    bool survives(const record::RecordView& record, bool tombstone_expires) const;
    IoStatus close_group();

    CompactionPlan plan_;
    KeyMap keys_;
    Offset latest_;  // The last offset whose key was mapped.
    Offset expired_end_{0};
    std::int64_t held_count_ = 0;
    LeaderEpoch cleaned_epoch_{0};  // That of the last batch that was cleaned.
    Phase phase_ = Phase::mapping;
    Transactions mapped_transactions_;
    Transactions cleaned_transactions_;
    // Indexes of sources; each group becomes one segment.
    std::vector<std::vector<std::size_t>> groups_;
    std::size_t group_ = 0;
    std::size_t source_ = 0;  // An index into `sources`, or into the group while cleaning.
    std::optional<IntactBatches> batches_;
    record::Codecs codecs_;
    std::unique_ptr<Output> output_;
    CleanedSegment cleaned_;
    std::int64_t budget_ = 0;
    std::int64_t io_bytes_ = 0;
    std::int64_t bytes_before_ = 0;
    std::int64_t bytes_after_ = 0;
};

}  // namespace pabal::log
