// One segment of a partition's log: the `.log` file and its indexes. Owned by the log and used on
// its shard. It finds batches by offset, position and time. It keeps the positions of the newest
// batches in memory, so that consumers at the end of the log need no look-up on disk.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "log/offset_index.h"
#include "log/time_index.h"
#include "log/transaction_index.h"
#include "record/record_batch.h"

namespace pabal::io {
class Disk;
class File;
}  // namespace pabal::io

namespace pabal::log {

struct LogConfig;

// File sizes as listed by the directory.
struct SegmentFiles {
    std::int64_t log = -1;  // -1 if there is no `.log`.
    std::int64_t offset_index = 0;
    std::int64_t time_index = 0;
    std::int64_t transaction_index = 0;
};

// What the segment stores about a batch, besides its bytes.
struct BatchPlace {
    Offset base_offset;  // For a legacy wrapper this is the last offset; see `first_offset_at`.
    Offset last_offset;
    std::int64_t max_timestamp = -1;
    std::int64_t position = 0;
    std::int64_t size = 0;
};

class Segment {
public:
    // `directory` must outlive the segment. It changes when the directory is renamed.
    Segment(io::Disk& disk, const std::string& directory, Offset base, SegmentFiles files,
            std::int32_t index_interval_bytes, WallTime created);
    ~Segment();

    Offset base() const { return base_; }
    std::int64_t size() const { return size_; }
    IoResult<std::shared_ptr<io::File>> file() const;
    // Returns the `.log` if it is in use, else null. Opens nothing.
    const std::shared_ptr<io::File>& open_file() const { return file_; }

    // Returns whether a batch of `bytes` that ends at `last_offset` needs a new segment. The age is
    // measured by timestamps, not by the clock (KIP-32).
    IoResult<bool> must_roll(std::int64_t bytes, Offset last_offset, std::int64_t max_timestamp,
                             const LogConfig& config, WallTime now);
    // Returns true only if `must_roll` will be false for a batch that follows `earlier_count`
    // others that are not written yet. `bytes` is the size of all of them.
    bool has_room(std::int64_t earlier_count, std::int64_t bytes, Offset last_offset,
                  std::int64_t max_timestamp, const LogConfig& config, WallTime now);
    // Offsets are stored relative to the base and must fit 31 bits.
    bool can_hold(Offset offset) const { return offset >= base_ && offset - base_ <= INT32_MAX; }

    // Creates the `.log` while it is still empty, because its name records where the log begins.
    IoStatus create_file();
    // Writes at the end. After an error the file has its old length, or `usable` returns false.
    IoStatus write(std::span<const ByteView> pieces, std::int64_t bytes);
    // The same, if the caller has written to the file, with the result `written`.
    IoStatus wrote(IoStatus written, std::int64_t bytes);
    // Extends the segment by a written batch and adds index entries.
    void appended(const BatchPlace& batch);
    bool usable() const { return usable_; }

    // Returns the first batch that ends at or after `offset`, if any.
    IoResult<std::optional<BatchPlace>> find(Offset offset) const;
    // Returns the position of the first batch that ends at or after `offset`, or the segment's end.
    IoResult<std::int64_t> position_of(Offset offset) const;
    // Returns the first offset of the batch at `position`.
    IoResult<Offset> first_offset_at(std::int64_t position) const;
    // Returns the last batch boundary at or below `position`.
    IoResult<std::int64_t> boundary_at_or_below(std::int64_t position) const;
    // Returns the start of the last batch in the offset index. Later batches are found by scanning.
    IoResult<std::int64_t> last_indexed_position() const;

    // Returns the largest timestamp, and the last offset of the first batch that has it; -1 if
    // empty.
    IoResult<TimestampOffset> max_timestamp() const;
    // Returns the time from which the age of the records counts: their largest timestamp, or the
    // modification time of the file if they have none. Nothing if both are unknown.
    IoResult<std::optional<WallTime>> newest_time() const;
    // Returns a position before which no batch has a timestamp at or after `timestamp`.
    IoResult<std::int64_t> position_before_timestamp(std::int64_t timestamp) const;
    // Sets the largest timestamp, which saves reading the file.
    void set_max_timestamp(TimestampOffset max_timestamp) { max_timestamp_ = max_timestamp; }

    // Removes all batches from `position` on, which must be a batch boundary, and their index
    // entries.
    IoStatus truncate(std::int64_t position, Offset offset);
    // Ends appends to this segment: completes the time index and writes the indexes.
    IoStatus close_for_appends();
    IoStatus write_indexes();
    // Removes index entries from `position` on. Recovery adds them again through `appended`.
    IoStatus forget_indexes_from(std::int64_t position, Offset offset);
    // Sets the size that recovery found to be valid. The file may be longer until it is truncated.
    void set_size(std::int64_t size) { size_ = size; }

    // Returns the timestamp of the first batch, from which the segment's age is measured, if any.
    IoResult<std::optional<std::int64_t>> first_timestamp() const;
    // Returns the size of the larger of the two indexes.
    std::int64_t index_bytes() const;
    bool has_index_entries() const { return offset_index_ && offset_index_->count() > 0; }
    TransactionIndex& transactions() const;
    bool has_transactions() const {
        return transactions_ ? !transactions_->empty() : files_.transaction_index > 0;
    }
    // Collects the files that a flush must sync: those used since the segment was opened.
    void collect_files(std::vector<std::shared_ptr<io::File>>& files) const;
    // Appends a suffix to the names of the `.log` and index files.
    IoStatus add_suffix(std::string_view suffix, std::vector<std::string>& paths);
    IoStatus remove_files();

    // Writes the indexes, and returns how much of each file a LogCopy may take.
    SegmentFiles prepare_copy();
    // Whether there was such a call, and the files have only been appended to since.
    bool only_grew() const { return only_grew_; }
    // Continues with the files of that copy, after the directory has changed.
    void use_files(SegmentFiles files);
    // To be called when the directory was renamed.
    void renamed();

    const std::optional<TimestampOffset>& known_max_timestamp() const { return max_timestamp_; }

private:
    std::string path(std::string_view suffix) const;
    // Loads the offset and time index, or rebuilds them from the batches if they are missing or
    // wrong.
    IoStatus load_indexes() const;
    IoStatus rebuild_indexes() const;
    IoResult<bool> last_entry_is_right() const;
    void create_indexes() const;
    IoResult<std::optional<BatchPlace>> find_from(std::int64_t position, Offset offset) const;
    IoError no_batch(std::int64_t position, const std::string& reason) const;

    io::Disk& disk_;
    const std::string& directory_;
    Offset base_;
    std::int64_t size_;
    mutable std::shared_ptr<io::File> file_;
    mutable SegmentFiles files_;
    std::int32_t index_interval_bytes_;
    bool usable_ = true;
    bool file_exists_;
    mutable bool only_grew_ = false;
    mutable bool indexes_loaded_ = false;
    mutable std::int64_t bytes_since_index_entry_ = 0;
    WallTime created_;
    // Timestamp of the first batch, from which the segment's age is measured.
    mutable std::optional<std::int64_t> first_timestamp_;
    mutable std::optional<TimestampOffset> max_timestamp_;
    mutable std::unique_ptr<OffsetIndex> offset_index_;
    mutable std::unique_ptr<TimeIndex> time_index_;
    mutable std::unique_ptr<TransactionIndex> transactions_;
    std::vector<BatchPlace> recent_;  // The newest batches, contiguous up to the end.
};

}  // namespace pabal::log
