// The tasks that a worker runs. Its turns and commits deal only with those that are awake. A task
// with nothing to read or commit rests, until records arrive for it or a beat lets its time go on.
// A task must be awake before anything changes it. Owned by a worker.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include "application/active_task.h"
#include "application/assignor.h"

namespace pabal::application {

class ActiveTasks {
public:
    explicit ActiveTasks(const streams::Plan& plan);

    const std::map<TaskId, std::unique_ptr<ActiveTask>>& all() const { return all_; }
    const std::map<TaskId, ActiveTask*>& awake() const { return awake_; }
    std::size_t state_bytes() const;

    void add(TaskId id, std::unique_ptr<ActiveTask> task);
    // Skips ids that have no task.
    void remove(const TaskSet& ids);

    void wake(TaskId id);
    void wake_readers_of(const std::vector<Reader::Partition>& partitions);
    // Wakes the tasks whose turn it is, and lets time go on for all that are awake.
    void beat(Instant now);
    // Lets the quiet tasks rest, and appends their reports.
    void rest(std::vector<TaskReport>* reports);

private:
    const Duration round_time_;  // The beats of this time wake each task.
    std::map<TaskId, std::unique_ptr<ActiveTask>> all_;
    std::map<TaskId, ActiveTask*> awake_;
    std::unordered_map<const client::Assigned*, TaskId> readers_;
    std::size_t resting_bytes_ = 0;  // Of the state of the tasks that rest.
    TaskId last_in_round_;
    Instant last_beat_;
};

}  // namespace pabal::application
