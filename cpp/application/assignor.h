// Decides which instance runs which task, and which instances keep copies of its state. Pure: the
// leader of the group calls it with what the members said about themselves.
//
// Tasks stay where they are unless that is unbalanced. A task moves in steps, each of which ends
// with a rebalance: the new owner reads the changelogs while the old one works, the old one commits
// and releases the task, and the new one starts it (KIP-429, KIP-441).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/time.h"
#include "base/uuid.h"
#include "streams/task.h"

namespace pabal::application {

using streams::TaskId;
using TaskSet = std::set<TaskId>;

// The tasks of a program. The leader may run another version, so each member describes its own.
struct Outline {
    struct Topic {
        std::string name;
        std::int32_t partition_count = 0;
    };
    struct Part {
        std::int32_t task_count = 0;  // 0 for a global part.
        bool has_state = false;
        std::vector<Topic> topics;  // That it reads.
    };

    std::uint32_t fingerprint = 0;
    std::vector<Part> parts;
};
Outline outline_of(const streams::Layout& layout);

// An instance, as all members know it.
struct Peer {
    Uuid process;
    std::int32_t thread_count = 1;
    std::string endpoint;
};

// What a member says when it joins.
struct Candidate {
    Peer peer;
    WallTime started_at;
    Outline outline;
    std::int32_t standby_count = 0;
    // Grows when the member needs a new generation although nothing else has changed.
    std::int32_t revision = 0;
    TaskSet held;  // It may still commit for these.
    TaskSet warm;  // Its standbys that have caught up.
    // The sums of the changelog offsets of its saved state.
    std::map<TaskId, std::int64_t> saved;
};

// The tasks of one member.
struct Share {
    TaskSet active;
    TaskSet standby;
    TaskSet awaited;  // It gets these in a later generation.
    bool is_newest = true;

    bool operator==(const Share&) const = default;
};

// Returns the member that started last. Only members with its fingerprint get tasks.
const Candidate& newest_of(std::span<const Candidate> members);
// Returns a share for each of the members, of which there is at least one.
std::vector<Share> assign(std::span<const Candidate> members);

// Returns a thread for each of `tasks`. A task keeps its thread in `before` if the balance allows.
std::map<TaskId, std::size_t> spread(const TaskSet& tasks, std::size_t thread_count,
                                     const std::map<TaskId, std::size_t>& before);

}  // namespace pabal::application
