#include "group/streams/assignor.h"

#include <algorithm>
#include <numeric>
#include <optional>

namespace pabal::group {
namespace {

class TaskPlacement {
public:
    explicit TaskPlacement(const TaskAssignorInput& input);

    std::vector<Tasks> run();

private:
    using MemberIndex = std::size_t;
    struct Task {
        TaskId id;
        std::optional<MemberIndex> owner;     // Of the active task in the previous target.
        std::vector<MemberIndex> with_state;  // The most recent state first.
        std::vector<MemberIndex> holders;     // In the new target; the first has the active task.
    };
    struct Process {
        std::size_t member_count = 0;
        std::size_t task_count = 0;
    };

    void find_state();
    void place_active(std::vector<Task>* tasks);
    void place_standbys();
    // Returns the members that may get another copy of the task, and are farthest from the others.
    std::vector<MemberIndex> candidates(const Task& task) const;
    // Returns the member with the fewest tasks; of several, the one whose process is least busy.
    MemberIndex least_busy(const std::vector<MemberIndex>& members) const;
    void give(Task* task, MemberIndex member);
    std::size_t load(MemberIndex member) const { return targets_[member].size(); }

    const TaskAssignorInput& input_;
    std::vector<Task> stateful_;
    std::vector<Task> stateless_;
    std::map<std::string_view, Process> processes_;
    std::vector<Process*> process_of_;  // By member.
    std::vector<MemberIndex> everyone_;
    std::vector<Tasks> targets_;
    std::size_t placed_count_ = 0;
};

TaskPlacement::TaskPlacement(const TaskAssignorInput& input)
    : input_(input), everyone_(input.members.size()), targets_(input.members.size()) {
    std::iota(everyone_.begin(), everyone_.end(), 0);
    for (const auto& member : input.members) {
        process_of_.push_back(&processes_[member.process]);
        ++process_of_.back()->member_count;
    }
    for (const auto& subtopology : input.subtopologies) {
        auto& tasks = subtopology.is_stateful ? stateful_ : stateless_;
        for (std::int32_t index = 0; index < subtopology.task_count; ++index)
            tasks.emplace_back().id = {subtopology.id, PartitionIndex(index)};
    }
}

std::vector<Tasks> TaskPlacement::run() {
    if (everyone_.empty()) return {};
    find_state();
    place_active(&stateful_);
    place_active(&stateless_);
    place_standbys();
    return std::move(targets_);
}

void TaskPlacement::find_state() {
    // A running copy of a task is ahead of all state that only lies on a disk.
    constexpr std::int64_t of_active = INT64_MAX, of_standby = INT64_MAX - 1;
    std::map<TaskId, std::multimap<std::int64_t, MemberIndex, std::greater<>>> states;
    for (const MemberIndex member : everyone_) {
        for (const auto& [task, role] : *input_.members[member].target)
            states[task].emplace(role == TaskRole::active ? of_active : of_standby, member);
        for (const auto& [task, offset] : *input_.members[member].offsets)
            states[task].emplace(std::min(offset.value(), of_standby - 1), member);
    }
    for (auto* tasks : {&stateful_, &stateless_}) {
        for (Task& task : *tasks) {
            for (const auto& [reach, member] : states[task.id]) {
                if (reach == of_active) task.owner = member;
                task.with_state.push_back(member);
            }
        }
    }
}

void TaskPlacement::place_active(std::vector<Task>* tasks) {
    const std::size_t total = placed_count_ + tasks->size();
    const std::size_t quota = total / everyone_.size();
    // How many more members may exceed the quota by one.
    std::size_t spare = total % everyone_.size();
    for (const MemberIndex member : everyone_) spare -= load(member) > quota;
    const auto offer = [&](Task* task, MemberIndex member) {
        if (!task->holders.empty() || load(member) >= quota + (spare > 0)) return;
        spare -= load(member) == quota;
        give(task, member);
    };

    // A member that loses tasks keeps some of each subtopology.
    std::vector<Task*> by_partition;
    for (Task& task : *tasks) by_partition.push_back(&task);
    std::ranges::stable_sort(by_partition, {}, [](const Task* task) { return task->id.partition; });
    for (Task* task : by_partition) {
        if (task->owner) offer(task, *task->owner);
    }
    for (Task& task : *tasks) {
        for (const MemberIndex member : task.with_state) offer(&task, member);
    }
    for (Task& task : *tasks) {
        if (task.holders.empty()) offer(&task, least_busy(everyone_));
    }
}

void TaskPlacement::place_standbys() {
    const std::size_t copies = std::min<std::size_t>(1 + input_.standby_count, processes_.size());
    const std::size_t total = placed_count_ + (copies - 1) * stateful_.size();
    const std::size_t quota = (total + everyone_.size() - 1) / everyone_.size();
    for (Task& task : stateful_) {
        for (const MemberIndex member : task.with_state) {
            if (task.holders.size() < copies && load(member) < quota &&
                std::ranges::binary_search(candidates(task), member))
                give(&task, member);
        }
    }
    for (Task& task : stateful_) {
        while (task.holders.size() < copies) give(&task, least_busy(candidates(task)));
    }
}

std::vector<TaskPlacement::MemberIndex> TaskPlacement::candidates(const Task& task) const {
    std::vector<MemberIndex> best;
    std::size_t fewest = SIZE_MAX;
    for (const MemberIndex member : everyone_) {
        const auto& location = input_.members[member].location;
        bool in_same_process = false;
        std::size_t equal_tags = 0;
        for (const MemberIndex holder : task.holders) {
            in_same_process |= process_of_[holder] == process_of_[member];
            for (std::size_t tag = 0; tag < location.size(); ++tag)
                equal_tags += location[tag] == input_.members[holder].location[tag];
        }
        if (in_same_process || equal_tags > fewest) continue;
        if (equal_tags < fewest) best.clear();
        fewest = equal_tags;
        best.push_back(member);
    }
    return best;
}

TaskPlacement::MemberIndex TaskPlacement::least_busy(
    const std::vector<MemberIndex>& members) const {
    return std::ranges::min(members, [&](MemberIndex a, MemberIndex b) {
        const Process &of_a = *process_of_[a], &of_b = *process_of_[b];
        return std::pair(load(a), of_a.task_count * of_b.member_count) <
               std::pair(load(b), of_b.task_count * of_a.member_count);
    });
}

void TaskPlacement::give(Task* task, MemberIndex member) {
    targets_[member][task->id] = task->holders.empty() ? TaskRole::active : TaskRole::standby;
    task->holders.push_back(member);
    ++process_of_[member]->task_count;
    ++placed_count_;
}

}  // namespace

std::vector<Tasks> assign_sticky(const TaskAssignorInput& input) {
    return TaskPlacement(input).run();
}

}  // namespace pabal::group
