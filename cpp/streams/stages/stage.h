// A step of a plan at work in one task. The task makes passes over its stages, in the order of the
// plan. In a pass, each stage accepts the rows that its inputs have yielded, and then advances to
// their time.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "columns/arena.h"
#include "streams/cells.h"
#include "streams/collection.h"
#include "streams/planning.h"
#include "streams/progress.h"
#include "streams/rows.h"
#include "streams/state.h"
#include "streams/task.h"
#include "streams/timers.h"

namespace pabal::streams {

using columns::Frame;

// Returns `prefix` + `key`.
std::string_view prefixed(std::string_view prefix, std::string_view key, columns::Arena* arena);
// Returns 'r' + key for each row, for `State::group`. A null gives an empty text.
std::vector<std::string_view> entry_keys(const columns::Column& keys, columns::Arena* arena);

// What the stages of a task share.
struct TaskContext {
    const Layout& layout;
    const TaskId id;
    const Task::Options options;
    const Time started;

    // These belong to the current pass.
    Time now = no_time;  // The wall time.
    bool is_flushing = false;
    bool has_more = false;  // A stage needs another pass.
    columns::Arena arena;
    TaskInput source;  // Of `records`.
    std::span<const Record> records;

    std::size_t rows_per_pass = most_rows_per_pass;
    bool has_written = false;  // Since the last commit.
    std::optional<std::string> error;

    void write(std::size_t topic, std::span<const Record> written);
    // Returns the partition of a topic for a record with this key, which may be null.
    std::int32_t partition_for(std::size_t topic, std::string_view key) const;
    // Returns the size of the largest record that a topic takes.
    std::size_t limit_of(std::size_t topic) const;
};

class Stage {
public:
    struct Setup {
        TaskContext* context;
        const Plan::Node* node;
        State* state;                // Null unless the node has a store.
        std::vector<Stage*> inputs;  // Empty for a stage that reads a topic.
    };

    explicit Stage(const Setup& setup);
    virtual ~Stage() = default;

    // `side` is the index of the input. There is at least one row.
    virtual void accept(std::size_t side, Frame rows) = 0;
    // Returns the progress of its own rows.
    virtual Progress advance(std::span<const Progress> inputs) { return inputs.front(); }
    // Returns true if a flush would write something other than the changelog.
    virtual bool wants_flush() const { return false; }
    // Returns the time that its input has to reach for its next result.
    virtual Time due() const { return end_of_time; }
    // Returns true while its first input should be paused.
    virtual bool is_waiting() const { return false; }

    // Returns the rows of this pass, with exactly the columns that later steps need.
    Frame finish_pass();
    const TaskStatus::Step& counts() const { return counts_; }
    DropCounts* dropped() { return &counts_.dropped; }

protected:
    const Plan& plan() const { return *context_.layout.plan; }
    const Shape& input(std::size_t side = 0) const { return input_shape(plan(), node_, side); }
    columns::Arena* arena() { return &context_.arena; }
    std::size_t rows_per_pass() const { return context_.rows_per_pass; }
    // These keep their data in the stage's state, and are tended at the end of each pass.
    Timers* add_timers(char space = 't');
    Collections* collections();
    // Takes timers whose keys are those of rows, and returns the slot 'r' + key of each key once.
    std::vector<Slot*> take_due_slots(Timers* timers, Time time, std::size_t limit);
    template <class Kind>
    const Kind& action() const {
        return std::get<Kind>(node_.step.action);
    }
    columns::Computation computation(const columns::Expression& expression) const;
    // For the fields of its store whose names have this prefix. A step without a store reads rows
    // that are on their way to any of the stores.
    EarlierCells earlier_cells(std::string_view prefix = "") const;

    // Drops the columns that no later step reads.
    Frame only_needed(Frame rows) const;
    // A needed column that the rows lack is filled with nulls.
    void yield(Frame rows);
    // Returns a column with the wall time.
    columns::ColumnPtr times_now(std::size_t count) const;
    // Returns rows that delete these keys.
    Frame deletions(std::vector<std::string_view> keys, std::vector<Time> times) const;
    // Reports the rows of `errors` as failed, and returns the others. `rows` have the shape of
    // the input `side`; further columns at their end are carried along.
    Frame without_failed(Frame rows, const std::vector<columns::RowError>& errors,
                         std::size_t side = 0);
    // Does the same for rows whose value has this schema.
    Frame without_failed(Frame rows, const std::vector<columns::RowError>& errors,
                         const columns::Schema& schema);
    // Does the same, but turns the failed updates of a table into deletions, so that their earlier
    // versions leave the results. Deletions never fail.
    Frame with_failed_deleted(Frame rows, std::vector<columns::RowError> errors);
    void fail(const Frame& rows, const FunctionError& error, const columns::Schema& schema);
    // Calls a function and reports its errors. `schema` is that of the rows' value.
    Function::Outcome call(Function& function, const Frame& rows, const columns::Schema& schema);
    // Does the same for rows that each give at most one. Deletions pass without a call, and a row
    // without a result becomes one, as does a table's row that fails. Returns the rows, with the
    // function's values if it `has_values`.
    Frame call_for_updates(Function& function, Frame rows, const columns::Schema& schema,
                           bool has_values);
    // In format 1, a row that no step changed was stored as its record's value, in "@value". These
    // return the columns to read from stored rows, and decode that value.
    std::vector<bool> needed_or_old() const;
    Frame with_old_values(Frame rows);
    // Counts and reports some rows of the input `side`. Those that are left out go to the step's
    // topic for late rows, or else to the dead letters.
    void drop(Drop reason, const Frame& rows, std::span<const std::uint32_t> dropped,
              std::size_t side = 0);
    // Only counts rows.
    void count(Drop reason, std::size_t rows) { counts_.dropped.at(index_of(reason)) += rows; }
    // Counts and reports a failure. Returns false if that has stopped the task.
    bool report(const Failure& failure);
    // Reports a row that is not dropped, unless the stage has done so before.
    void warn_once(const Frame& rows, std::uint32_t row, std::string_view message);
    void write_dead_letter(Record record, const Failure& failure);
    void stop(std::string reason);
    // Returns the progress of results that come `delay` after their own time.
    Progress delayed(Progress input, std::int64_t delay) const;

    TaskContext& context_;
    const Plan::Node& node_;
    TaskStatus::Step counts_;

private:
    Record record_of(const Frame& rows, std::uint32_t row, const columns::Schema& schema);
    Failure failure_of(const Frame& rows, std::uint32_t row) const;
    Failure failure_of(Drop reason, const Frame& rows, std::uint32_t row) const;

    State* const own_state_;
    std::deque<Timers> all_timers_;
    std::optional<Collections> collections_;
    std::vector<Frame> output_;
    const columns::Schema schema_;
    bool has_warned_ = false;
};

// A stage that reads a topic.
class InputStage : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame) final {}
    // These are those of `Task`.
    virtual void fell_behind(std::int32_t partition) = 0;
    virtual void read(std::int32_t partition, std::span<const Record> records) = 0;
    virtual void reached_end(std::int32_t partition, Time at, bool has_open_transaction) = 0;
    void lost(std::int32_t partition, std::int64_t first, std::int64_t end);
    virtual void finish(std::int32_t /*partition*/) {}
    virtual std::string checkpoint(std::int32_t /*partition*/) const { return ""; }
    virtual void resume(std::int32_t /*partition*/, std::string_view /*checkpoint*/) {}
    virtual void describe(std::vector<TaskStatus::Lane>* lanes) const = 0;

protected:
    // Returns true if the topic has fewer partitions than the part has tasks, and none for this
    // one.
    bool has_no_partition() const;
    Progress progress_without_partition() const;
};

// A stage whose results depend on event time. It keeps the time in its state.
class TimedStage : public Stage {
public:
    explicit TimedStage(const Setup& setup);

protected:
    // Returns the time up to which results are final. It is never `end_of_time`.
    Time time() const { return time_; }
    void move_time_to(Time time);
    // Called with each final result, so that a restart does not accept rows that belong to it.
    void store_time();
    // Drops the rows that are more than `delay` behind the time, or behind their partition.
    Frame without_late(Frame rows, std::int64_t delay, std::size_t side = 0);
    // Reports those rows as partly late instead.
    void report_partly_late(const Frame& rows, std::int64_t delay, std::size_t side = 0);

    State& state_;

private:
    bool is_behind(const Frame& rows, std::uint32_t row, std::int64_t delay) const;

    Time time_ = no_time;
};

// Each kind of stage has a file of its own.
std::unique_ptr<Stage> make_aggregate(const Stage::Setup& setup);
std::unique_ptr<Stage> make_explode_table(const Stage::Setup& setup);
std::unique_ptr<Stage> make_fixed_windows(const Stage::Setup& setup);
std::unique_ptr<Stage> make_join_foreign(const Stage::Setup& setup);
std::unique_ptr<Stage> make_join_streams(const Stage::Setup& setup);
std::unique_ptr<Stage> make_join_table(const Stage::Setup& setup);
std::unique_ptr<Stage> make_join_tables(const Stage::Setup& setup);
std::unique_ptr<Stage> make_order(const Stage::Setup& setup);
std::unique_ptr<Stage> make_over_window(const Stage::Setup& setup);
std::unique_ptr<Stage> make_process(const Stage::Setup& setup);
std::unique_ptr<Stage> make_repartition(const Stage::Setup& setup);
std::unique_ptr<Stage> make_retract(const Stage::Setup& setup);
std::unique_ptr<Stage> make_running(const Stage::Setup& setup);
std::unique_ptr<Stage> make_sessions(const Stage::Setup& setup);
std::unique_ptr<Stage> make_sink(const Stage::Setup& setup);
std::unique_ptr<Stage> make_sliding(const Stage::Setup& setup);
std::unique_ptr<Stage> make_source(const Stage::Setup& setup);
std::unique_ptr<Stage> make_stateless(const Stage::Setup& setup);
std::unique_ptr<Stage> make_unique_rows(const Stage::Setup& setup);

}  // namespace pabal::streams
