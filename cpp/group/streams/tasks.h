// The tasks of a streams group. A task processes one partition of each source topic of a
// subtopology.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/ids.h"

namespace pabal::group {

struct TaskId {
    std::string subtopology;
    PartitionIndex partition;

    auto operator<=>(const TaskId&) const = default;
};

enum class TaskRole : std::uint8_t {
    active,   // Processes records.
    standby,  // Keeps a copy of the task's state.
    warmup,   // A temporary standby. Only Kafka's coordinator assigns these.
};

// The tasks of one member.
using Tasks = std::map<TaskId, TaskRole>;

// Converts the three lists of a message or record. A task in several of them gets the first role.
template <class List>
Tasks tasks_from_wire(const List& active, const List& standby, const List& warmup) {
    Tasks tasks;
    const auto add = [&](const List& list, TaskRole role) {
        for (const auto& ids : list) {
            for (const PartitionIndex partition : ids.partitions)
                tasks.try_emplace({ids.subtopology_id, partition}, role);
        }
    };
    add(active, TaskRole::active);
    add(standby, TaskRole::standby);
    add(warmup, TaskRole::warmup);
    return tasks;
}

template <class Ids>
void tasks_to_wire(const Tasks& tasks, std::vector<Ids>* active, std::vector<Ids>* standby,
                   std::vector<Ids>* warmup) {
    for (const auto& [task, role] : tasks) {
        auto* list = role == TaskRole::active    ? active
                     : role == TaskRole::standby ? standby
                                                 : warmup;
        if (list->empty() || list->back().subtopology_id != task.subtopology)
            list->emplace_back().subtopology_id = task.subtopology;
        list->back().partitions.push_back(task.partition);
    }
}

}  // namespace pabal::group
