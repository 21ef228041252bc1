// A task that runs, with its inputs and its saved state. It feeds the task, keeps the positions to
// commit, and knows which part of the changelogs the task's state covers. Owned by a worker.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "application/context.h"
#include "application/local_state.h"
#include "application/outbox.h"
#include "application/pace.h"
#include "application/reader.h"
#include "streams/task.h"

namespace pabal::application {

// What a task needs to start, once its state is up to date.
struct Start {
    streams::TaskId id;
    // By input. The metadata is the task's checkpoint.
    std::vector<client::CommittedPosition> positions;
    // By input: where a global task has caught up, or where a source ends; otherwise -1.
    std::vector<std::int64_t> ends;
    std::vector<Mark> marks;  // By store of the part; for a global task, by input.
    std::vector<std::shared_ptr<LocalState>> states;  // By store of the part.
};

// Returns the saved state of each store of a task. Each thread has its own copy of a global one.
std::vector<SavedPartition> saved_state_of(const Context& context, streams::TaskId id,
                                           std::size_t thread);

class ActiveTask {
public:
    // Everything in here must outlive the task.
    struct Surroundings {
        const Context* context;
        io::Clock* clock;
        std::size_t thread;
        Reader* reader;
        Outbox* outbox;
        Totals* totals;
        Paces* paces;
        std::function<streams::Task*(std::size_t part)> global;
        // Returns true if this is the one thread that writes the dead letters of global tasks.
        std::function<bool()> speaks_for_globals;
    };

    ActiveTask(Surroundings surroundings, Start start);
    ~ActiveTask();

    streams::Task& task() { return task_; }
    std::vector<Reader::Partition> partitions() const;
    // Processes one batch of each input. Returns true if there may be more to do.
    bool work();
    // Makes the next `work` let time go on, even if nothing was read.
    void beat() { is_advancing_ = true; }
    // Drops the fetched records, which `work` did not want. They are fetched again when it does.
    void shed();
    // Returns false for a global task until it has committed all records that it found at its
    // start.
    bool has_caught_up() const { return has_caught_up_; }
    // Errors are fatal.
    Status status() const;
    // Returns true if it has nothing to do or to commit, until records arrive or time passes.
    bool is_quiet() const;

    bool needs_commit() const;
    // Returns true if a later commit would take too long, because it calls a function.
    bool is_commit_urgent() const;
    // Returns true if it has read all that its inputs have.
    bool is_at_end() const;
    void flush();
    // Appends the positions to commit. Called when the records of `flush` have been delivered.
    void list_flushed(std::vector<client::CommittedPosition>* positions);
    void committed();
    bool is_saved() const { return is_saved_; }
    // These two are only allowed right after `committed`. The limit is for each store.
    Status save();
    Status shrink(std::size_t most_bytes);
    // Appends the memory that each store takes.
    void list_sizes(std::vector<std::size_t>* sizes) const;
    std::size_t state_bytes() const;

    // Appends the committed positions in repartition topics.
    void list_consumed(std::vector<client::CommittedPosition>* positions) const;
    TaskReport report() const;

private:
    struct Input {
        std::size_t topic = 0;
        Reader::Partition partition;
        client::CommittedPosition committed;
        client::CommittedPosition flushed;
        std::int64_t position = -1;      // After the processed records; -1 while it is looked up.
        std::int32_t leader_epoch = -1;  // Of the record before the position.
        std::int64_t end = -1;
        std::size_t record_bytes = 0;  // The mean of the last batch.
        bool has_moved = false;  // Since the last commit.
        bool has_seen_end = false;  // Since its last records.
        bool is_finished = false;
        bool was_truncated = false;  // So it may never reach `end`.
    };

    streams::Task::Options task_options(const Start& start);
    void write(std::size_t topic, std::span<const streams::Record> records);
    bool find_positions();
    void note_catching_up();
    bool read(std::size_t index);
    void report_lost(std::size_t index);
    static void follow_truncation(Input* input);
    std::size_t batch_size(const Input& input) const;
    // Returns the time that a call of the task takes, and adjusts the pace to it.
    Duration timed(const std::function<void()>& call);
    void process(std::size_t index, std::span<const streams::Record> records);
    std::vector<Mark> marks_of(std::size_t place) const;

    const Surroundings around_;
    const streams::TaskId id_;
    const streams::Plan::Part& part_;
    std::vector<std::shared_ptr<LocalState>> states_;      // By store of the part.
    std::vector<Mark> marks_;                              // As in `Start`, for the latest commit.
    std::map<std::size_t, Writer::Receipt> last_written_;  // By topic, since the last commit.
    std::vector<Input> inputs_;
    std::size_t uncommitted_count_ = 0;  // Records that were read since the last commit.
    bool has_more_ = false;              // Its last `advance` has left work.
    bool has_positions_ = false;
    bool has_caught_up_ = !part_.is_global;
    bool is_advancing_ = true;
    bool is_flushed_ = false;  // It has a part in the running commit.
    bool is_saved_ = states_.empty();
    streams::Task task_;
};

}  // namespace pabal::application
