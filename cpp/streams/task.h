// One partition of one part of a plan, as a state machine: records and the wall time go in, and
// records come out, those of changelogs included. Its owner fetches, produces and commits. A task
// never rolls back: after an aborted transaction, the owner restores the saved state from the
// changelogs and creates a new task. Used on one thread.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "columns/arena.h"
#include "streams/plan.h"
#include "streams/record.h"
#include "streams/state.h"
#include "streams/time.h"

namespace pabal::streams {

struct TaskId {
    std::size_t part = 0;
    std::int32_t partition = 0;

    auto operator<=>(const TaskId&) const = default;
};

// A partition that a task reads.
struct TaskInput {
    std::size_t topic = 0;
    std::int32_t partition = 0;
};
std::vector<TaskInput> inputs_of(const Layout& layout, TaskId id);

// What a task has done, and what it waits for.
struct TaskStatus {
    struct Step {
        std::size_t node = 0;
        std::uint64_t rows = 0;   // That it has yielded or written since the task was created.
        DropCounts dropped = {};  // Since the first start of the program.
        Time time = no_time;     // Up to which its input is complete.
        Time due = end_of_time;  // The time at which its next window closes or timer fires.
    };
    // The time of a source partition, or of a task that writes to a repartition topic.
    struct Lane {
        std::size_t topic = 0;
        std::int32_t partition = 0;  // Of the source, or of the writing task.
        Time time = no_time;
        bool is_idle = false;
    };
    std::vector<Step> steps;
    std::vector<Lane> lanes;
};

// Rows of a table, in the order of their keys.
struct TableRows {
    std::vector<std::string_view> keys;
    columns::Frame values;  // The columns of `Shape::schema`.
};

// The most rows that a step takes from its state in one pass, unless `Task::pace` says less.
inline constexpr std::size_t most_rows_per_pass = 32'768;

class Task {
public:
    struct Options {
        // Takes records for a topic of the plan. Each has its partition.
        std::function<void(std::size_t topic, std::span<const Record> records)> write;
        // One for each store of the part. They outlive the task, and the owner saves them.
        std::vector<State*> states;
        // Returns the task of a global part on this thread, which outlives this task. It should
        // have read its inputs to their ends before this task gets records.
        std::function<Task*(std::size_t part)> global;
        // A larger result is a failure of its row.
        std::size_t max_record_bytes = 1'000'000;
        std::map<std::size_t, std::size_t> smaller_limits;  // Take its place for these topics.
        // The application stops at the end of its inputs; see `finish`.
        bool stops_at_end = false;
        bool closes_windows = true;  // When it does.
        bool is_exactly_once = true;
        bool sorts_by_time = false;  // Each batch of a source, where the order of times matters.
        bool is_first_start = false;  // Nothing was ever committed for its inputs.
    };

    // `layout` must outlive the task.
    Task(const Layout* layout, TaskId id, Options options, WallTime now);
    ~Task();

    // In the functions below, `input` is an index into `inputs_of`.

    // Returns the text that has to be committed with the input's offset. After a restart, `resume`
    // takes it back, before any other call.
    std::string checkpoint(std::size_t input) const;
    void resume(std::size_t input, std::string_view checkpoint);

    // Returns false while the input should wait for others, as a stream does for its table.
    bool wants(std::size_t input) const;
    // Reports that records of an input wait to be processed. Call it for all such inputs before
    // `process`, so that a row is not joined without an update that was fetched together with it.
    void fell_behind(std::size_t input);
    // Handles the next records of an input. All of them count as read.
    void process(std::size_t input, std::span<const Record> records, WallTime now);
    // Reports that a response of the broker at the time `at` showed no records beyond those that
    // were processed. Time goes on without records only as far as these reports do. Takes effect
    // with the next `advance`.
    void reached_end(std::size_t input, WallTime at, bool has_open_transaction);
    // Reports that the offsets from `first` up to `end` were deleted before they were read.
    void lost(std::size_t input, std::int64_t first, std::int64_t end, WallTime now);
    // Reports that a source will give no more records.
    void finish(std::size_t input);
    // Closes windows and fires timers that are due. Does a bounded amount of work, and returns true
    // if more is left; a commit may come before the next call. Call it after `process`,
    // `reached_end` and `finish`, and at least once in `Plan::beat`.
    bool advance(WallTime now);

    // Limits the rows that a step takes from its state in one pass.
    void pace(std::size_t most_rows);
    // Returns the most rows that a step has yielded from its state in the last call.
    std::size_t released_count() const;

    // Returns true if a commit is needed even if no record was processed since the last one.
    bool has_changes(WallTime now) const;
    // Writes what is sent once for each commit: updates of tables, the time for later parts, and
    // the changelogs. The commit must follow before any other call but queries.
    void flush(WallTime now);
    void committed();
    // Returns true if all inputs have finished and everything is committed.
    bool is_finished() const;
    // The reason why the task has stopped. Its open transaction must then be aborted.
    const std::optional<std::string>& error() const;

    // Queries of a store that `is_queryable`. They see committed rows only.
    TableRows get(std::size_t store, std::string_view key, columns::Arena* arena);
    // Returns at most `limit` rows whose keys are not below `from`.
    TableRows scan(std::size_t store, std::string_view from, std::size_t limit,
                   columns::Arena* arena);
    TaskStatus status() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace pabal::streams
