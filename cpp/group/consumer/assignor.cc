#include "group/consumer/assignor.h"

#include <algorithm>
#include <numeric>

#include "base/mistake.h"

namespace pabal::group {
namespace {

// By topic, the indexes of its subscribers in AssignorInput::members, sorted by
// AssignedMember::order.
using Subscribers = std::map<TopicId, std::vector<std::size_t>>;

Subscribers subscribers(const AssignorInput& input) {
    std::vector<std::size_t> order(input.members.size());
    std::iota(order.begin(), order.end(), 0);
    std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
        return input.members[a].order < input.members[b].order;
    });
    Subscribers by_topic;
    for (const std::size_t index : order) {
        for (const TopicId& topic : *input.members[index].topics) by_topic[topic].push_back(index);
    }
    return by_topic;
}

bool is_homogeneous(const AssignorInput& input) {
    const auto* first = input.members.front().topics;
    return std::all_of(input.members.begin(), input.members.end(), [&](const auto& member) {
        return member.topics == first || *member.topics == *first;
    });
}

// The partitions of all topics, and whether each one is assigned.
class PartitionPool {
public:
    explicit PartitionPool(const AssignorInput& input) {
        for (const auto& [topic, count] : input.partition_counts)
            assigned_[topic].resize(static_cast<std::size_t>(count));
    }

    // Calls `take` for each partition of a previous target assignment that still exists, belongs to
    // `topics` and is unassigned. If `take` returns true, the partition becomes assigned.
    template <class Take>
    void keep(const Assignment* target, const std::set<TopicId>& topics, Take take) {
        if (!target) return;
        for (const auto& [topic, partitions] : *target) {
            const auto found = assigned_.find(topic);
            if (found == assigned_.end() || topics.count(topic) == 0) continue;
            for (const PartitionIndex partition : partitions) {
                const auto index = static_cast<std::size_t>(partition.value());
                if (index >= found->second.size() || found->second[index]) continue;
                if (take(TopicPartition{topic, partition})) found->second[index] = true;
            }
        }
    }
    std::vector<TopicPartition> unassigned() const {
        std::vector<TopicPartition> left;
        for (const auto& [topic, taken] : assigned_) {
            for (std::size_t i = 0; i < taken.size(); ++i) {
                if (!taken[i])
                    left.push_back({topic, PartitionIndex(static_cast<std::int32_t>(i))});
            }
        }
        return left;
    }

private:
    std::map<TopicId, std::vector<bool>> assigned_;
};

// Assigns partitions to members that all subscribe to the same topics. Each member keeps partitions
// up to its quota. The others go to members that are below their quota.
Targets assign_homogeneous(const AssignorInput& input) {
    Targets targets(input.members.size());
    std::vector<std::size_t> counts(input.members.size());
    const auto& topics = *input.members.front().topics;
    std::size_t total = 0;
    for (const auto& [topic, count] : input.partition_counts)
        total += static_cast<std::size_t>(count);
    const std::size_t quota = total / targets.size();
    std::size_t extra = total % targets.size();  // The members that get one partition more.
    PartitionPool pool(input);
    for (std::size_t i = 0; i < targets.size(); ++i) {
        bool has_extra = false;
        pool.keep(input.members[i].target, topics, [&](const TopicPartition& partition) {
            if (counts[i] >= quota) {
                if (has_extra || extra == 0) return false;
                has_extra = true;
                --extra;
            }
            ++counts[i];
            add(&targets[i], partition);
            return true;
        });
    }
    const std::vector<TopicPartition> unassigned = pool.unassigned();
    auto next = unassigned.begin();
    for (std::size_t i = 0; i < targets.size(); ++i) {
        for (; counts[i] < quota && next != unassigned.end(); ++counts[i])
            add(&targets[i], *next++);
    }
    for (std::size_t i = 0; i < targets.size() && next != unassigned.end(); ++i) {
        if (counts[i] == quota) add(&targets[i], *next++);
    }
    return targets;
}

// Assigns partitions to members with different subscriptions: each member first keeps what it had,
// then partitions move to subscribers that have fewer.
class HeterogeneousAssignment {
public:
    explicit HeterogeneousAssignment(const AssignorInput& input)
        : subscribers_(subscribers(input)),
          targets_(input.members.size()),
          counts_(input.members.size()) {
        PartitionPool pool(input);
        for (std::size_t i = 0; i < targets_.size(); ++i) {
            const AssignedMember& member = input.members[i];
            pool.keep(member.target, *member.topics, [&](const TopicPartition& partition) {
                assign(partition, i);
                return true;
            });
        }
        for (const TopicPartition& partition : pool.unassigned()) {
            if (const std::size_t* member = least_loaded(partition.topic))
                assign(partition, *member);
        }
    }

    Targets balance() {
        // Each move makes the counts more even, so the loop ends.
        for (bool moved = true; moved;) {
            moved = false;
            for (std::size_t from = 0; from < targets_.size(); ++from) {
                std::vector<TopicPartition> held;
                for_each(targets_[from], [&](const TopicPartition& p) { held.push_back(p); });
                for (const TopicPartition& partition : held) {
                    const std::size_t* to = least_loaded(partition.topic);
                    if (!to || counts_[*to] + 1 >= counts_[from]) continue;
                    remove(&targets_[from], partition);
                    --counts_[from];
                    assign(partition, *to);
                    moved = true;
                }
            }
        }
        return std::move(targets_);
    }

private:
    const std::size_t* least_loaded(const TopicId& topic) const {
        const auto found = subscribers_.find(topic);
        if (found == subscribers_.end()) return nullptr;
        return &*std::min_element(
            found->second.begin(), found->second.end(),
            [&](std::size_t a, std::size_t b) { return counts_[a] < counts_[b]; });
    }
    void assign(const TopicPartition& partition, std::size_t member) {
        add(&targets_[member], partition);
        ++counts_[member];
    }

    Subscribers subscribers_;
    Targets targets_;
    std::vector<std::size_t> counts_;
};

}  // namespace

Targets assign_uniform(const AssignorInput& input) {
    if (input.members.empty()) return {};
    if (is_homogeneous(input)) return assign_homogeneous(input);
    return HeterogeneousAssignment(input).balance();
}

Targets assign_range(const AssignorInput& input) {
    Targets targets(input.members.size());
    for (const auto& [topic, members] : subscribers(input)) {
        const auto count = static_cast<std::size_t>(must_find(input.partition_counts, topic));
        std::size_t next = 0;
        for (std::size_t i = 0; i < members.size(); ++i) {
            const std::size_t share = count / members.size() + (i < count % members.size() ? 1 : 0);
            for (std::size_t end = next + share; next < end; ++next) {
                add(&targets[members[i]], {topic, PartitionIndex(static_cast<std::int32_t>(next))});
            }
        }
    }
    return targets;
}

}  // namespace pabal::group
