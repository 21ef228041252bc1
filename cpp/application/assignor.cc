#include "application/assignor.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <tuple>

#include "base/crc32c.h"

namespace pabal::application {
namespace {

using streams::none;

// Places tasks on owners of different capacity, so that both all tasks and those of each part are
// spread evenly. Each move lowers a sum of squared loads, so balancing ends.
class Placement {
public:
    // Of two moves that help the balance, the one with the higher rank is made.
    using Rank = std::function<int(TaskId task, std::size_t to)>;

    explicit Placement(std::vector<double> capacities)
        : capacities_(std::move(capacities)), totals_(capacities_.size()) {}

    const std::map<TaskId, std::size_t>& owners() const { return owners_; }

    void place(TaskId task, std::size_t owner) {
        if (const auto found = owners_.find(task); found != owners_.end()) {
            --totals_[found->second];
            --counts_[task.part][found->second];
        }
        owners_[task] = owner;
        ++totals_[owner];
        counts_.resize(std::max(counts_.size(), task.part + 1), std::vector<int>(totals_.size()));
        ++counts_[task.part][owner];
    }

    // Places those of `tasks` that have no owner yet, and then moves tasks while that helps.
    void complete(const TaskSet& tasks, const Rank& rank) {
        for (const TaskId task : tasks) {
            if (owners_.contains(task)) continue;
            std::size_t best = 0;
            for (std::size_t to = 1; to < totals_.size(); ++to) {
                if (cost(task, to, 1) < cost(task, best, 1)) best = to;
            }
            place(task, best);
        }
        while (const auto move = best_move(rank)) place(move->first, move->second);
    }

private:
    // Returns what the last task of this part adds to the sum, if the owner gets `more` of them.
    double cost(TaskId task, std::size_t owner, int more) const {
        const int of_part = (task.part < counts_.size() ? counts_[task.part][owner] : 0) + more;
        const int of_all = totals_[owner] + more;
        return (2 * (2 * of_part - 1) + (2 * of_all - 1)) / capacities_[owner];
    }

    std::optional<std::pair<TaskId, std::size_t>> best_move(const Rank& rank) const {
        std::optional<std::pair<TaskId, std::size_t>> best;
        std::pair<int, double> best_score;
        for (const auto& [task, from] : owners_) {
            for (std::size_t to = 0; to < totals_.size(); ++to) {
                const double gain = cost(task, from, 0) - cost(task, to, 1);
                if (gain <= 0) continue;
                const std::pair score(rank(task, to), gain);
                if (best && score <= best_score) continue;
                best = {task, to};
                best_score = score;
            }
        }
        return best;
    }

    std::vector<double> capacities_;
    std::map<TaskId, std::size_t> owners_;
    std::vector<int> totals_;               // By owner.
    std::vector<std::vector<int>> counts_;  // By part and owner.
};

// One assignment, among the members that run the newest program.
class Assignor {
public:
    Assignor(std::vector<const Candidate*> members, const Candidate& newest)
        : members_(std::move(members)), newest_(newest), shares_(members_.size()) {
        for (std::size_t part = 0; part < newest.outline.parts.size(); ++part) {
            for (std::int32_t index = 0; index < newest.outline.parts[part].task_count; ++index) {
                tasks_.insert({part, index});
            }
        }
    }

    // With `must_wait`, no member gets a task that it does not hold yet.
    std::vector<Share> run(bool must_wait) {
        std::vector<double> capacities;
        for (const Candidate* member : members_) capacities.push_back(member->peer.thread_count);
        Placement placement(std::move(capacities));
        for (const TaskId task : tasks_) {
            const std::size_t home = home_of(task);
            if (home != none) placement.place(task, home);
        }
        const std::map<TaskId, std::size_t> homes = placement.owners();
        placement.complete(tasks_, [&](TaskId task, std::size_t to) {
            const auto home = homes.find(task);
            const bool is_free = home == homes.end() || !holds(home->second, task);
            return 4 * is_ready(to, task) + 2 * is_free + members_[to]->saved.contains(task);
        });
        for (const auto& [task, target] : placement.owners()) {
            const auto home = homes.find(task);
            const bool can_move = home == homes.end() || is_ready(target, task);
            give(task, can_move ? target : home->second, target, must_wait);
        }
        for (const TaskId task : tasks_) {
            if (has_state(task)) add_standbys(task);
        }
        return std::move(shares_);
    }

private:
    bool has_state(TaskId task) const { return newest_.outline.parts[task.part].has_state; }
    bool holds(std::size_t member, TaskId task) const {
        return members_[member]->held.contains(task);
    }
    bool is_ready(std::size_t member, TaskId task) const {
        return !has_state(task) || members_[member]->warm.contains(task);
    }

    // Returns a value that is greater for the member that could run the task sooner.
    std::tuple<bool, bool, std::int64_t> nearness(std::size_t member, TaskId task) const {
        const auto saved = members_[member]->saved.find(task);
        return {holds(member, task), members_[member]->warm.contains(task),
                saved == members_[member]->saved.end() ? 0 : saved->second};
    }

    // Returns the member that has the task or most of its state; `none` if no member has any.
    std::size_t home_of(TaskId task) const {
        std::size_t home = none;
        std::tuple<bool, bool, std::int64_t> best;
        for (std::size_t member = 0; member < members_.size(); ++member) {
            if (nearness(member, task) <= best) continue;
            best = nearness(member, task);
            home = member;
        }
        return home;
    }

    // Lets `owner` run the task as soon as it may, and `target` in the end.
    void give(TaskId task, std::size_t owner, std::size_t target, bool must_wait) {
        // Invariant: each-input-has-one-effect.
        bool is_blocked = must_wait && !holds(owner, task);
        for (std::size_t other = 0; other < members_.size(); ++other) {
            is_blocked = is_blocked || (other != owner && holds(other, task));
        }
        if (!is_blocked) shares_[owner].active.insert(task);
        if (!is_blocked && owner == target) return;
        shares_[target].awaited.insert(task);
        if (has_state(task)) shares_[target].standby.insert(task);
    }

    // A member that waits for the task does not count, because it will soon run it.
    void add_standbys(TaskId task) {
        const auto merit = [&](std::size_t member) {
            const double load = static_cast<double>(shares_[member].standby.size()) /
                                members_[member]->peer.thread_count;
            return std::pair(holds(member, task) || is_ready(member, task), -load);
        };
        for (std::int32_t count = 0; count < newest_.standby_count; ++count) {
            std::size_t best = none;
            for (std::size_t member = 0; member < members_.size(); ++member) {
                const Share& share = shares_[member];
                if (share.active.contains(task) || share.standby.contains(task)) continue;
                if (best == none || merit(member) > merit(best)) best = member;
            }
            if (best == none) return;
            shares_[best].standby.insert(task);
        }
    }

    const std::vector<const Candidate*> members_;
    const Candidate& newest_;
    TaskSet tasks_;
    std::vector<Share> shares_;
};

}  // namespace

Outline outline_of(const streams::Layout& layout) {
    const streams::Plan& plan = *layout.plan;
    Outline outline{plan.fingerprint, {}};
    for (std::size_t index = 0; index < plan.parts.size(); ++index) {
        const streams::Plan::Part& part = plan.parts[index];
        Outline::Part& described = outline.parts.emplace_back();
        if (part.is_global) continue;
        described.task_count = layout.tasks[index];
        described.has_state = !part.stores.empty();
        for (const std::size_t topic : part.topics) {
            described.topics.push_back({plan.topics[topic].name, layout.partitions[topic]});
            // Instances that saw different numbers of partitions do not have the same tasks.
            const std::string count = std::to_string(layout.partitions[topic]) + " ";
            outline.fingerprint = crc32c(outline.fingerprint, as_bytes(count));
        }
    }
    return outline;
}

const Candidate& newest_of(std::span<const Candidate> members) {
    return *std::max_element(members.begin(), members.end(), [](const auto& a, const auto& b) {
        return std::tie(a.started_at, a.peer.process) < std::tie(b.started_at, b.peer.process);
    });
}

std::vector<Share> assign(std::span<const Candidate> members) {
    const Candidate& newest = newest_of(members);
    std::vector<const Candidate*> eligible;
    // The tasks of another program may read any partition, so all of them have to end first.
    bool must_wait = false;
    for (const Candidate& member : members) {
        if (member.outline.fingerprint == newest.outline.fingerprint) {
            eligible.push_back(&member);
        } else if (!member.held.empty()) {
            must_wait = true;
        }
    }
    // Ties are broken in the same way in each generation.
    std::stable_sort(eligible.begin(), eligible.end(), [](const auto* a, const auto* b) {
        return a->peer.process < b->peer.process;
    });
    std::vector<Share> given = Assignor(eligible, newest).run(must_wait);
    std::vector<Share> shares(members.size(), Share{.is_newest = false});
    for (std::size_t index = 0; index < eligible.size(); ++index) {
        shares[static_cast<std::size_t>(eligible[index] - members.data())] =
            std::move(given[index]);
    }
    return shares;
}

std::map<TaskId, std::size_t> spread(const TaskSet& tasks, std::size_t thread_count,
                                     const std::map<TaskId, std::size_t>& before) {
    Placement placement(std::vector<double>(thread_count, 1));
    for (const auto& [task, thread] : before) {
        if (tasks.contains(task)) placement.place(task, thread);
    }
    placement.complete(tasks, [&](TaskId task, std::size_t) { return !before.contains(task); });
    return placement.owners();
}

}  // namespace pabal::application
