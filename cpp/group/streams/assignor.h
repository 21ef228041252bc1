// The sticky task assignor of streams groups (KIP-1071).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "group/streams/tasks.h"

namespace pabal::group {

struct TaskAssignorInput {
    struct Subtopology {
        std::string id;
        std::int32_t task_count = 0;
        bool is_stateful = false;
    };
    // A member is one thread of a process. The data belongs to the group.
    struct Member {
        std::string_view process;
        const Tasks* target = nullptr;                      // The previous target assignment.
        const std::map<TaskId, Offset>* offsets = nullptr;  // How far its local state reaches.
        std::vector<std::string_view> location;  // Its value of each tag that standbys differ in.
    };

    std::vector<Subtopology> subtopologies;
    std::vector<Member> members;
    std::int32_t standby_count = 0;  // For each stateful task.
};

// Returns the target assignment of each member, in the order of the input.
//
// The numbers of active tasks differ by at most one between members, and so do those of the
// stateful ones. Within these limits a task stays where it is, or else moves to a member that has
// its state. A process gets each task at most once, so there may be fewer standbys than requested.
// They are placed where the fewest tags equal those of the task's other copies.
std::vector<Tasks> assign_sticky(const TaskAssignorInput& input);

}  // namespace pabal::group
