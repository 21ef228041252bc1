// A copy of a log's files in another directory, made step by step while the log is in use. The
// files are the same byte for byte, so the log's checkpoint and its producers stay valid when it
// continues there. A segment that is truncated or replaced meanwhile is copied again. Owned by the
// log's shard, which makes all calls, one at a time; only `run` and `sync` may use the disk pool.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "log/partition_log.h"

namespace pabal::log {

class Segment;

class LogCopy {
public:
    // `disk` outlives this object. `directory` exists and has no files of a log.
    LogCopy(io::Disk* disk, std::string directory)
        : disk_(disk), directory_(std::move(directory)) {}

    // Prepares a step of at most `max_bytes`, which has to be run before the next one, and returns
    // its size. An error is one of the log's files, and may be from the step before.
    IoResult<std::int64_t> prepare(PartitionLog* log, std::int64_t max_bytes);
    // Whether the prepared step copies everything that is still missing.
    bool reaches_end() const { return reaches_end_; }
    // Whether the prepared step removes files, which may have been synced.
    bool removes_files() const { return !removals_.empty(); }
    // Carries out the prepared step. An error is one of the copy's files. Blocks.
    IoStatus run();
    // Makes all steps so far durable. Blocks.
    IoStatus sync();
    std::int64_t unsynced_bytes() const { return unsynced_bytes_; }

    // The size of the copied batches, those of the prepared step included.
    std::int64_t size_bytes() const;
    // Returns the first offset of `log` that is not copied.
    Offset end_offset(const PartitionLog& log) const;
    // Lets `log` continue in the copy's directory. Nothing may be missing.
    void replace_files_of(PartitionLog* log) const;

private:
    using Name = std::pair<Offset, std::string_view>;  // With the suffix.
    struct Piece {
        Name name;
        std::shared_ptr<io::File> source;  // Null for an empty file.
        std::int64_t from = 0;
        std::int64_t end = 0;
        IoStatus read;
    };

    std::int64_t copied_bytes(const Name& name) const;
    void drop_outdated(const PartitionLog::State& log);
    IoStatus add_segment(const PartitionLog::State& log, Segment* segment);
    IoStatus add_file(const PartitionLog::State& log, const Name& name,
                      std::optional<std::int64_t> size_bytes);
    IoStatus write(Piece* piece);
    IoResult<io::File*> open(const std::string& name);

    io::Disk* disk_;
    std::string directory_;
    std::map<Name, std::int64_t> copied_;  // Bytes of each file.
    std::string epochs_;                   // The content of the leader epoch file.
    // Files that have changed since the last sync, by name.
    std::map<std::string, std::shared_ptr<io::File>> unsynced_;
    std::int64_t unsynced_bytes_ = 0;

    // The prepared step.
    std::vector<Name> removals_;
    std::vector<Piece> pieces_;
    std::int64_t allowance_bytes_ = 0;  // What it may still take.
    bool writes_epochs_ = false;
    bool reaches_end_ = false;
};

}  // namespace pabal::log
