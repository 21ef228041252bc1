// Runs all tasks of a plan on topics in memory and on virtual time, with transactions, changelogs
// and crashes. For the tests of programs, and to apply a program to a frame. Used on one thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "streams/task.h"

namespace pabal::streams {

class Driver {
public:
    struct Options {
        std::int32_t partitions = 1;                           // Of each source,
        std::map<std::string, std::int32_t> topic_partitions;  // except for these.
        WallTime now;
        // If set, it decides how partitions are interleaved, where batches are cut, and when tasks
        // commit and save their state.
        std::optional<std::uint64_t> seed;
        bool crashes = false;  // The seed also places crashes.
        // Sources read all their records at once, in the order of their times.
        bool sorts_by_time = false;
    };
    struct StoredRecord {
        std::optional<std::string> key;
        std::optional<std::string> value;
        std::string headers;  // As in `Record`.
        std::int64_t timestamp = 0;
        std::int32_t partition = -1;
        std::int64_t offset = -1;
    };

    static Result<std::unique_ptr<Driver>> start(std::shared_ptr<const Plan> plan, Options options);
    ~Driver();

    // The errors of the calls below are those of `Task::error`, unless they say otherwise.

    // Appends records to a source, without processing them. A record without a partition gets that
    // of its key. Errors: the plan has no such source or partition.
    Status append(const std::string& topic, std::vector<StoredRecord> records);
    // Processes the records that can be read, without a last commit.
    Status process();
    // Processes and commits until nothing is left to do at the current time.
    Status settle();
    // Settles, moves the clock and settles again.
    Status advance(Duration duration);
    // Closes all windows, as a run does that stops at the end of its inputs, and restarts.
    Status finish();
    // Loses what was not committed, and restores the tasks from saved state and changelogs.
    void crash();
    // Settles and goes on with another plan, which finds the topics and the state of this one.
    // Errors: also those of `lay_out`.
    Status replace(std::shared_ptr<const Plan> plan);

    WallTime wall_time() const;
    const Layout& layout() const;
    // Returns the committed records of a topic, in the order in which they were written.
    const std::vector<StoredRecord>& read(const std::string& topic);
    // For queries and `Task::status`. A global part has one task.
    Task& task(TaskId id);

private:
    struct World;
    explicit Driver(std::unique_ptr<World> world);
    std::unique_ptr<World> world_;
};

}  // namespace pabal::streams
