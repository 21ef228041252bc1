// Brings the state of tasks up to date, for standbys and for tasks that are to start. It applies
// the records of their changelogs, from the saved mark on. Requests and writes run in the
// background, so they never hold up the running tasks. Owned by a worker, which awaits `stop`
// before it destroys the restorer.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "application/active_task.h"
#include "application/assignor.h"
#include "application/context.h"
#include "application/reader.h"
#include "io/condition.h"

namespace pabal::application {

class Restorer {
public:
    // `changed` must only take note.
    Restorer(io::Ports* ports, const Context* context, std::size_t thread, Totals* totals,
             std::function<void()> changed);

    // Replaces its tasks. No other thread or instance may commit for those in `starting` any more,
    // and `coordinator` has their last commits.
    void follow(const TaskSet& standby, const TaskSet& starting, BrokerId coordinator);
    // Forgets the committed positions that it has fetched, because others may have committed since.
    void forget_positions();
    // Applies a batch of each changelog, within `most_bytes` of state in memory. Returns true if
    // there may be more to do.
    bool work(std::size_t most_bytes);
    bool has_records() { return !reader_.with_records().empty(); }
    // Returns the global tasks that can start, or the others, and stops following them.
    std::vector<Start> take_ready(bool is_global);
    // Errors are fatal.
    const Status& status() const { return status_; }

    // Returns true while it still writes for a task that it no longer follows.
    bool is_releasing() const;
    // Returns the standbys that have caught up.
    TaskSet warm() const;
    std::size_t state_bytes() const;
    std::size_t memory_bytes() { return state_bytes() + reader_.fetched_bytes(); }
    void report(std::vector<TaskReport>* reports) const;

    io::Task<void> stop();

private:
    // One changelog partition on its way into the state.
    struct Copy {
        std::size_t store = 0;
        SavedPartition saved;
        std::shared_ptr<LocalState> local;  // Belongs to the disk's thread while that writes.
        std::size_t memory_bytes = 0;       // Of `local`.
        Reader::Partition partition;
        Mark mark;             // Of what `local` has.
        std::int64_t end = 0;  // Its high watermark, as last listed.
        std::int64_t saved_offset = 0;
        Instant saved_at;
    };
    using Write = std::function<IoStatus()>;
    struct Follower {
        TaskId id;
        std::vector<Copy> copies;  // Empty until it is open.
        bool is_open = false;
        bool is_starting = false;
        bool is_warm = false;
        bool is_writing = false;
        std::uint64_t version = 0;   // A lookup counts only for the version at which it began.
        std::optional<Start> start;  // Without marks, unless the task is global.
        std::optional<Instant> short_since;  // A changelog has ended before its commit.
    };
    using Followers = std::vector<std::shared_ptr<Follower>>;
    using Offsets = std::map<client::NamedPartition, std::int64_t>;

    void drop(Follower* follower);
    io::Task<void> keep_looking_up();
    io::Task<Status> look_up();
    io::Task<Result<Offsets>> list_ends(std::vector<client::NamedPartition> partitions,
                                        bool includes_open);
    io::Task<Status> open(Followers followers);
    IoStatus open(Follower* follower, const Offsets& ends);
    IoStatus open_global(Follower* follower, const Offsets& ends);
    io::Task<Status> fetch_positions(Followers followers);
    Status take_positions(Follower* follower,
                          const std::vector<client::CommittedPosition>& committed,
                          const Offsets& ends);
    std::vector<client::NamedPartition> copied_by(const Followers& followers) const;

    std::size_t changelog_of(const Copy& copy) const;
    std::shared_ptr<LocalState> local_state(std::size_t store, const SavedPartition& saved) const;
    bool read(Follower* follower, Copy* copy);
    void start_over(Follower* follower, Copy* copy);
    void report_lost_updates(const Copy& copy, std::int64_t offset);
    std::vector<std::size_t> state_sizes() const;
    void start_writing(std::size_t most_bytes);
    io::Task<void> write(std::vector<Write> writes, std::size_t most_bytes);
    void fail(const IoStatus& status);

    io::Ports& ports_;
    const Context& context_;
    const std::size_t thread_;
    Totals& totals_;
    const std::function<void()> changed_;
    Reader reader_;
    client::TaskGroup tasks_;
    io::Condition progress_;
    std::map<TaskId, std::shared_ptr<Follower>> followers_;
    BrokerId coordinator_ = no_broker;
    Followers writing_;
    std::map<std::string, TopicId> topic_ids_;  // As first seen.
    std::optional<Offsets> source_ends_;        // If the application stops there.
    std::size_t excess_bytes_ = 0;  // What the states took, if the last eviction did not suffice.
    bool is_stopping_ = false;
    Status status_;
};

}  // namespace pabal::application
