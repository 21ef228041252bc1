// Writes a shard's commit journal in one log directory: one write and one sync make durable what
// many logs appended. Logs are flushed before the journal is full; a log that gets no room in it
// flushes its own files. A journal that cannot be written is given up for a new one; one that
// cannot be synced takes its directory offline. Owned by Partitions; lives on the shard.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "io/task.h"
#include "log/commit_journal.h"
#include "runtime/storage/unflushed_logs.h"

namespace pabal::io {
class Gate;
}
namespace pabal::log {
struct WrittenBatches;
}

namespace pabal::runtime {

struct LogDirectory;
struct Storage;

// A log whose appends the journal makes durable. A new life of the log begins when it is opened or
// truncated: what was appended in an earlier life does not matter any more.
class JournaledLog : public FlushableLog {
public:
    virtual bool flushing() const = 0;
    // Whether what ends at `end` still depends on the journal: it is neither truncated nor flushed.
    virtual bool needs_journal(std::uint32_t life, Offset end) const = 0;
    // The journal holds what was appended from `from` to `end`. False if that does not matter any
    // more. `made_durable` follows once all stretches of a commit are reported.
    virtual bool journaled(std::uint32_t life, Offset from, Offset end) = 0;
    virtual void made_durable() = 0;
};

class JournalWriter {
public:
    // Whose appends are added.
    struct Source {
        TopicPartition id;
        std::shared_ptr<const std::string> directory_name;
        std::shared_ptr<JournaledLog> log;
        std::uint32_t life;
    };

    // Both outlive this object.
    JournalWriter(Storage* storage, LogDirectory* directory, std::string name,
                  std::uint64_t capacity_bytes);
    ~JournalWriter();
    JournalWriter(const JournalWriter&) = delete;
    JournalWriter& operator=(const JournalWriter&) = delete;

    const LogDirectory* directory() const { return directory_; }
    // Kafka's checkpoint files are cleared: until then, a restart would take the journal for void.
    void enable() { enabled_ = true; }
    // Whether anything may be added now.
    bool usable() const;
    // Adds what `source` has just appended, and reports to its log when that is durable. False if
    // there is no room: then the log has to be flushed.
    bool add(const Source& source, const std::vector<log::WrittenBatches>& written);

    // Taken before a flush is prepared, and given back after it: what was added before the mark is
    // needed no more.
    std::uint64_t mark() const { return earlier_frames_ + next_frame_; }
    void flushed(const TopicPartition& partition, std::uint64_t mark);

    // What was added of the partition until now must never be replayed.
    void forget(const TopicPartition& partition,
                const std::shared_ptr<const std::string>& directory_name);
    // Ends when everything that was added or forgotten until now is durable. False if that cannot
    // happen any more.
    io::Task<bool> written();
    // Records were deleted, of which the file may have a copy. Flushes the logs that need the file
    // and removes it, at most once a minute.
    void renew_soon();
    // At a clean shutdown, when all logs are flushed. Blocks.
    IoStatus remove_file();

private:
    struct Pending {
        log::JournalEntry entry;
        std::shared_ptr<JournaledLog> log;  // Null for a partition to be forgotten.
        std::uint32_t life = 0;
    };
    // The frames that a log depends on: from `first` on. Its newest entry is in `last` or before.
    struct Need {
        std::uint64_t first;
        std::uint64_t last;
        std::shared_ptr<JournaledLog> log;
    };
    struct Waiter {
        std::uint64_t count;
        io::Gate* gate;
        bool done = false;
    };

    bool running() const;
    std::uint64_t tail(std::uint64_t frame) const;
    void start();
    io::Task<void> commit_while_needed();
    io::Task<void> gather();
    io::Task<bool> commit(std::size_t count);
    io::Task<void> wait_for_room();
    io::Task<void> give_up_file();
    io::Task<void> renew_while_wanted();
    void drop_pending();
    void flush_oldest();
    void count_done(std::uint64_t count);
    std::size_t next_group(std::uint64_t* bytes) const;

    Storage* storage_;
    LogDirectory* directory_;
    std::string name_;  // Of the file.
    std::uint64_t capacity_bytes_;
    std::unique_ptr<log::CommitJournal> journal_;
    std::deque<Pending> pending_;
    std::uint64_t pending_bytes_ = 0;
    std::uint64_t next_frame_ = 1;
    std::uint64_t earlier_frames_ = 0;  // Of removed files, whose marks must not count.
    std::map<TopicPartition, Need> needs_;
    TopicPartition releasing_;    // Being flushed to make room.
    std::uint64_t enqueued_ = 0;  // Entries, in all.
    std::uint64_t done_ = 0;
    std::vector<Waiter*> waiters_;
    io::Gate* room_ = nullptr;
    // The bytes that producers had in flight when the last commit ended, and until when the next
    // commit waits for as many.
    std::uint64_t expected_bytes_ = 0;
    Instant expected_until_;
    io::Gate* gathered_ = nullptr;
    Instant retry_at_;
    bool enabled_ = false;
    bool committing_ = false;
    bool giving_up_ = false;
    bool renewal_wanted_ = false;
    bool renewing_ = false;  // renew_while_wanted is running.
    bool draining_ = false;  // Nothing is added, so that no log needs the file any more.
};

}  // namespace pabal::runtime
