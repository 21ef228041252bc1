// Brings the saved state of tasks up to date, for standbys and for tasks that are to start. It
// copies changelog records straight into the store, from the saved mark on. Requests and writes run
// in the background, so they never hold up the running tasks. Owned by a worker, which awaits
// `stop` before it destroys the restorer.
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
#include "application/saved_partition.h"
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
    // Copies a batch of each changelog. Returns true if there may be more to do.
    bool work();
    // Returns the global tasks that can start, or the others, and stops following them.
    std::vector<Start> take_ready(bool is_global);
    // Errors are fatal.
    const Status& status() const { return status_; }

    // Returns true while it still writes for a task that it no longer follows.
    bool is_releasing() const;
    // Returns the standbys that have caught up.
    TaskSet warm() const;
    std::size_t memory_bytes() { return unwritten_bytes_ + reader_.fetched_bytes(); }
    void report(std::vector<TaskReport>* reports) const;

    io::Task<void> stop();

private:
    // One changelog partition on its way into the store.
    struct Copy {
        std::size_t topic = 0;
        SavedPartition saved;
        Reader::Partition partition;
        Mark mark;             // Of what is written, or being written.
        std::int64_t end = 0;  // Its high watermark, as last listed.
        io::StoreBatch batch;  // The records from the mark to the position.
        std::size_t batch_bytes = 0;
        Instant written_at;
    };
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

    bool read(Copy* copy);
    void start_writing();
    io::Task<void> write(std::vector<io::StoreBatch> batches);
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
    std::size_t unwritten_bytes_ = 0;           // In the batches of the copies.
    bool is_stopping_ = false;
    Status status_;
};

}  // namespace pabal::application
