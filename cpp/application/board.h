// The state of an instance, which its shards post here and any thread may read or wait for. One
// lock guards everything; it is never held while a task runs.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "application/report.h"
#include "base/time.h"

namespace pabal::application {

class Board {
public:
    Board(std::size_t thread_count, std::size_t topic_count);

    // For the instance's users.

    // `now` is link time.
    Report report(Instant now) const;
    std::optional<std::string> owner_of(streams::TaskId task) const;
    // Blocks until `is_reached` accepts the state, at most for `limit`. Returns the state.
    State wait(const std::function<bool(State)>& is_reached, Duration limit) const;
    void set_paused(std::size_t topic, bool is_paused) { paused_[topic] = is_paused; }
    // From now on, no thread begins a commit.
    void abandon() { is_abandoned_ = true; }

    // For its shards.

    bool is_paused(std::size_t topic) const { return paused_[topic]; }
    bool is_abandoned() const { return is_abandoned_; }
    // Lets `change` edit the parts of the report that are not about threads.
    void update(const std::function<void(Report&)>& change);
    // Unless `has_all_tasks`, the thread's other tasks keep their earlier reports.
    void post(std::size_t thread, ThreadReport report, std::vector<TaskReport> tasks,
              bool has_all_tasks, Instant now);

private:
    struct Posted {
        ThreadReport report;
        std::map<streams::TaskId, TaskReport> tasks;
        std::optional<Instant> at;
    };

    mutable std::mutex mutex_;
    mutable std::condition_variable changed_;
    Report report_;
    std::vector<Posted> threads_;
    std::vector<std::atomic<bool>> paused_;  // By topic.
    std::atomic<bool> is_abandoned_{false};
};

}  // namespace pabal::application
