#include "application/board.h"

#include <algorithm>
#include <chrono>

namespace pabal::application {

Board::Board(std::size_t thread_count, std::size_t topic_count)
    : threads_(thread_count), paused_(topic_count) {}

Report Board::report(Instant now) const {
    const std::lock_guard lock(mutex_);
    Report report = report_;
    for (const Posted& thread : threads_) {
        report.threads.push_back(thread.report);
        report.threads.back().age = std::max(now - thread.at.value_or(now), Duration());
        for (const auto& [id, task] : thread.tasks) report.tasks.push_back(task);
    }
    return report;
}

std::optional<std::string> Board::owner_of(streams::TaskId task) const {
    const std::lock_guard lock(mutex_);
    const auto found = report_.owners.find(task);
    if (found == report_.owners.end()) return std::nullopt;
    return found->second;
}

State Board::wait(const std::function<bool(State)>& is_reached, Duration limit) const {
    // A longer time would overflow within the standard library.
    limit = std::min(limit, Duration::seconds(INT32_MAX));
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::nanoseconds(limit.to_nanoseconds()),
                      [&] { return is_reached(report_.state); });
    return report_.state;
}

void Board::update(const std::function<void(Report&)>& change) {
    const std::lock_guard lock(mutex_);
    change(report_);
    changed_.notify_all();
}

void Board::post(std::size_t thread, ThreadReport report, std::vector<TaskReport> tasks,
                 bool has_all_tasks, Instant now) {
    const std::lock_guard lock(mutex_);
    Posted& posted = threads_[thread];
    posted.report = std::move(report);
    posted.at = now;
    if (has_all_tasks) posted.tasks.clear();
    for (TaskReport& task : tasks) std::swap(posted.tasks[task.id], task);
}

}  // namespace pabal::application
