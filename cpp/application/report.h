// What an instance of an application says about itself and its tables. All of it is copied, so any
// thread may keep it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "columns/arena.h"
#include "streams/task.h"

namespace pabal::application {

enum class State {
    starting,     // It has no assignment yet.
    rebalancing,  // Some of its tasks are moving or restoring. The others keep running.
    running,
    stopping,
    stopped,  // By `stop`, or at the end of its inputs.
    failed,
};

enum class Role {
    active,
    restoring,  // It becomes active when it has read its changelogs.
    standby,    // Another instance runs it. This is also how a task warms up before it moves.
};

struct TaskReport {
    struct Input {
        std::size_t topic = 0;  // Of the plan: an input, or a changelog that is being read.
        std::int32_t partition = 0;
        // Each is -1 while it is unknown.
        std::int64_t position = -1;
        std::int64_t committed = -1;
        std::int64_t end_offset = -1;
        bool is_paused = false;
    };

    streams::TaskId id;
    std::size_t thread = 0;
    Role role = Role::restoring;
    std::vector<Input> inputs;
    streams::TaskStatus status;  // Empty while it reads changelogs.
    bool needs_commit = false;
};

// Counts since the instance started.
struct Totals {
    std::uint64_t processed_count = 0;  // Records of sources and repartition topics.
    std::uint64_t written_count = 0;
    std::uint64_t restored_count = 0;  // Records of changelogs.
    std::uint64_t commit_count = 0;
    std::uint64_t abort_count = 0;
    Duration commit_time;
};

struct ThreadReport {
    Totals totals;
    std::size_t memory_bytes = 0;  // Without the store's.
    Duration age;  // Of this report. It grows while a function keeps the thread from working.
    std::size_t failed_commit_count = 0;  // Since the last one that has succeeded.
    std::string last_abort;  // Why its tasks last went back to their commit; empty if never.
};

struct Report {
    State state = State::starting;
    std::string error;  // If it has failed.
    std::string member_id;
    std::int32_t generation = -1;
    std::size_t instance_count = 0;
    // False if an instance of another version of the program started later, and has all tasks.
    bool is_newest = true;
    // The endpoint of the instance that runs a task. A task that is moving has no entry.
    std::map<streams::TaskId, std::string> owners;
    std::vector<ThreadReport> threads;
    std::vector<TaskReport> tasks;
};

// Asks for committed rows of one partition of a table.
struct Query {
    std::size_t store = 0;       // Must be queryable.
    std::int32_t partition = 0;  // 0 for a global table.
    std::string key;
    // If set, asks for at most so many rows whose keys are not below `key`.
    std::optional<std::size_t> limit;
};

struct Answer {
    enum class Kind { rows, elsewhere, restoring };
    Kind kind = Kind::elsewhere;
    streams::TableRows rows;
    std::shared_ptr<columns::Arena> arena;  // Owns all texts of `rows`.
};

}  // namespace pabal::application
