#include "application/active_tasks.h"

#include <algorithm>
#include <utility>

namespace pabal::application {
namespace {

// Waking this many costs little, so the time of a smaller program goes on with every beat.
constexpr std::int64_t least_tasks_per_beat = 100;

// A task that sends its time to others repeats it once in the plan's beat. With a round of that
// length, it would often just miss that moment, and be silent for twice as long.
Duration round_time_of(const streams::Plan& plan) {
    const bool is_timed = std::ranges::any_of(plan.nodes, &streams::Plan::Node::is_timed);
    return is_timed ? Duration::microseconds(plan.beat.to_microseconds() / 2) : plan.beat;
}

}  // namespace

ActiveTasks::ActiveTasks(const streams::Plan& plan) : round_time_(round_time_of(plan)) {}

std::size_t ActiveTasks::state_bytes() const {
    std::size_t bytes = resting_bytes_;
    for (const auto& [id, task] : awake_) bytes += task->state_bytes();
    return bytes;
}

void ActiveTasks::add(TaskId id, std::unique_ptr<ActiveTask> task) {
    for (const Reader::Partition& partition : task->partitions()) readers_[partition.get()] = id;
    awake_[id] = task.get();
    all_[id] = std::move(task);
}

void ActiveTasks::remove(const TaskSet& ids) {
    for (const TaskId id : ids) {
        if (!all_.contains(id)) continue;
        wake(id);
        for (const Reader::Partition& partition : all_.at(id)->partitions())
            readers_.erase(partition.get());
        awake_.erase(id);
        all_.erase(id);
    }
}

void ActiveTasks::wake(TaskId id) {
    ActiveTask*& task = awake_[id];
    if (task != nullptr) return;
    task = all_.at(id).get();
    resting_bytes_ -= task->state_bytes();
}

void ActiveTasks::wake_readers_of(const std::vector<Reader::Partition>& partitions) {
    for (const Reader::Partition& partition : partitions) {
        const auto reader = readers_.find(partition.get());
        if (reader != readers_.end()) wake(reader->second);
    }
}

void ActiveTasks::beat(Instant now) {
    const Duration elapsed = std::min(now - std::exchange(last_beat_, now), round_time_);
    const std::int64_t total = std::ssize(all_);
    const std::int64_t due = 1 + total * elapsed.to_microseconds() / round_time_.to_microseconds();
    auto next = all_.upper_bound(last_in_round_);
    for (auto left = std::min(total, std::max(due, least_tasks_per_beat)); left > 0; --left) {
        if (next == all_.end()) next = all_.begin();
        last_in_round_ = (next++)->first;
        wake(last_in_round_);
    }
    for (const auto& [id, task] : awake_) task->beat();
}

void ActiveTasks::rest(std::vector<TaskReport>* reports) {
    std::erase_if(awake_, [&](const auto& entry) {
        const ActiveTask& task = *entry.second;
        if (!task.is_quiet()) return false;
        reports->push_back(task.report());
        resting_bytes_ += task.state_bytes();
        return true;
    });
}

}  // namespace pabal::application
