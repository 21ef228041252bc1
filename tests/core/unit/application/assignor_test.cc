#include "application/assignor.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "application/group_protocol.h"
#include "base/prng.h"
#include "client/consumer_protocol.h"

namespace pabal::application {
namespace {

// Four tasks without state, and four with.
Outline two_parts() {
    return {7, {{4, false, {{"orders", 4}, {"returns", 2}}}, {4, true, {{"by-shop", 4}}}}};
}

// Members that do at once what they are told: they release tasks, and their standbys catch up.
struct Group {
    Candidate& add(std::int32_t thread_count = 1) {
        const auto number = static_cast<std::uint8_t>(++joined_count);
        members.push_back({{Uuid{{number}}, thread_count, "host-" + std::to_string(number)},
                           WallTime{number},
                           outline,
                           standby_count});
        return members.back();
    }

    // Returns true if a member has changed, so that it asks for another rebalance.
    bool rebalance() {
        shares = assign(members);
        bool has_changed = false;
        for (std::size_t index = 0; index < members.size(); ++index) {
            for (const TaskId task : shares[index].active) {
                for (const Candidate& other : members) {
                    EXPECT_TRUE(&other == &members[index] || !other.held.contains(task));
                }
            }
        }
        for (std::size_t index = 0; index < members.size(); ++index) {
            Candidate& member = members[index];
            const Share& share = shares[index];
            has_changed = has_changed || !std::ranges::includes(share.active, member.held);
            for (const TaskId task : share.awaited) {
                has_changed |= share.standby.contains(task) && !member.warm.contains(task);
            }
            member.held = share.active;
            member.warm = share.standby;
            for (const TaskSet* tasks : {&share.active, &share.standby}) {
                for (const TaskId task : *tasks) {
                    if (outline.parts[task.part].has_state) member.saved[task] = ++offset;
                }
            }
        }
        return has_changed;
    }

    // Returns the number of rebalances.
    int settle() {
        int count = 1;
        while (rebalance() && count < 20) ++count;
        for (const Share& share : shares) EXPECT_TRUE(share.awaited.empty());
        return count;
    }

    std::size_t count_of(std::size_t member, std::size_t part) const {
        return static_cast<std::size_t>(
            std::ranges::count(shares[member].active, part, &TaskId::part));
    }

    Outline outline = two_parts();
    std::int32_t standby_count = 0;
    std::vector<Candidate> members;
    std::vector<Share> shares;
    int joined_count = 0;
    std::int64_t offset = 0;
};

TEST(Assignor, each_part_is_spread_by_the_number_of_threads) {
    Group group;
    group.add(3);
    group.add(1);
    EXPECT_EQ(group.settle(), 1);
    for (const std::size_t part : {0u, 1u}) {
        EXPECT_EQ(group.count_of(0, part), 3u);
        EXPECT_EQ(group.count_of(1, part), 1u);
    }
}

TEST(Assignor, a_task_with_state_keeps_running_until_its_next_owner_is_warm) {
    Group group;
    group.add();
    group.settle();
    group.add();
    group.rebalance();
    EXPECT_EQ(group.count_of(0, 0), 2u);
    EXPECT_EQ(group.count_of(0, 1), 4u);
    EXPECT_TRUE(group.shares[1].active.empty());
    const TaskSet warming = group.shares[1].standby;
    EXPECT_EQ(warming.size(), 2u);

    group.rebalance();
    EXPECT_EQ(group.count_of(0, 1), 2u);
    EXPECT_EQ(group.count_of(1, 0), 2u);
    EXPECT_EQ(group.shares[1].standby, warming);

    EXPECT_FALSE(group.rebalance());
    EXPECT_TRUE(std::ranges::includes(group.shares[1].active, warming));
}

TEST(Assignor, a_standby_takes_over_in_one_rebalance) {
    Group group;
    group.standby_count = 1;
    for (int count = 0; count < 3; ++count) group.add();
    group.settle();
    const std::vector<Share> before = group.shares;
    group.members.pop_back();
    group.rebalance();
    for (const TaskId task : before[2].active) {
        if (task.part == 0) continue;
        const std::size_t standby = before[0].standby.contains(task) ? 0 : 1;
        EXPECT_TRUE(before[standby].standby.contains(task));
        EXPECT_TRUE(group.shares[standby].active.contains(task));
    }
}

TEST(Assignor, after_a_restart_tasks_go_where_most_of_their_state_is) {
    Group group;
    group.add().saved = {{{1, 0}, 5}, {{1, 1}, 90}, {{1, 2}, 90}};
    group.add().saved = {{{1, 0}, 90}, {{1, 1}, 5}, {{1, 3}, 90}};
    EXPECT_EQ(group.settle(), 1);
    EXPECT_TRUE(std::ranges::includes(group.shares[0].active, TaskSet{{1, 1}, {1, 2}}));
    EXPECT_TRUE(std::ranges::includes(group.shares[1].active, TaskSet{{1, 0}, {1, 3}}));
}

TEST(Assignor, a_changed_program_starts_when_the_old_one_has_released_everything) {
    Group group;
    group.add();
    group.settle();
    group.outline = {8, {{2, false, {{"orders", 2}}}}};
    group.add();
    group.rebalance();
    EXPECT_EQ(group.shares[0], Share{.is_newest = false});
    EXPECT_TRUE(group.shares[1].active.empty());
    group.rebalance();
    EXPECT_EQ(group.shares[1].active, (TaskSet{{0, 0}, {0, 1}}));
}

TEST(Assignor, a_task_that_two_members_hold_goes_to_neither) {
    Group group;
    group.add().held = {{1, 0}};
    group.add().held = {{1, 0}};
    for (const Share& share : assign(group.members)) EXPECT_FALSE(share.active.contains({1, 0}));
}

TEST(Assignor, random_groups_settle_soon_and_then_stay_as_they_are) {
    for (std::uint64_t seed = 0; seed < 100; ++seed) {
        SCOPED_TRACE(seed);
        Prng random(seed);
        Group group;
        group.standby_count = static_cast<std::int32_t>(random.below(3));
        group.outline.parts.resize(1 + random.below(4));
        std::size_t task_count = 0;
        for (Outline::Part& part : group.outline.parts) {
            part = {static_cast<std::int32_t>(random.between(1, 9)), random.chance(1, 2)};
            task_count += static_cast<std::size_t>(part.task_count);
        }
        for (int change = 0; change < 8; ++change) {
            if (group.members.size() > 1 && random.chance(1, 3)) {
                group.members.erase(group.members.begin() +
                                    random.between(0, std::ssize(group.members) - 1));
            } else {
                group.add(static_cast<std::int32_t>(random.between(1, 3)));
            }
            EXPECT_LE(group.settle(), 6);
            const std::vector<Share> settled = group.shares;
            std::size_t active_count = 0;
            for (const Share& share : settled) active_count += share.active.size();
            EXPECT_EQ(active_count, task_count);
            EXPECT_FALSE(group.rebalance());
            EXPECT_TRUE(group.shares == settled);
        }
    }
}

TEST(Assignor, tasks_change_their_threads_only_for_the_balance) {
    const std::map<TaskId, std::size_t> before = {
        {{0, 0}, 1}, {{0, 1}, 1}, {{0, 2}, 0}, {{0, 3}, 0}};
    EXPECT_EQ(spread({{0, 0}, {0, 1}, {0, 2}, {0, 3}}, 2, before), before);
    const auto after = spread({{0, 0}, {0, 1}}, 2, before);
    EXPECT_NE(after.at({0, 0}), after.at({0, 1}));
}

TEST(GroupProtocol, tools_see_the_partitions_and_members_see_all_owners) {
    Group group;
    group.add();
    group.add();
    group.settle();
    const std::vector<Bytes> encoded = encode_assignments(group.members, group.shares);
    EXPECT_EQ(
        client::decode_assignment(encoded[0]).size() + client::decode_assignment(encoded[1]).size(),
        10u);
    const auto assignment = decode_assignment(encoded[0]);
    ASSERT_TRUE(assignment);
    EXPECT_EQ(assignment->share, group.shares[0]);
    const TaskId other = *group.shares[1].active.begin();
    EXPECT_EQ(assignment->peers[assignment->owners.at(other)].endpoint, "host-2");
}

TEST(GroupProtocol, a_candidate_is_decoded_whole_or_not_at_all) {
    Group group;
    group.add();
    group.settle();
    const Bytes encoded = encode_candidate(group.members[0], 3);
    const auto decoded = decode_candidate(encoded);
    ASSERT_TRUE(decoded);
    EXPECT_EQ(encode_candidate(*decoded, 3), encoded);
    EXPECT_EQ(decoded->saved, group.members[0].saved);
    for (std::size_t size = 0; size < encoded.size(); ++size) {
        EXPECT_FALSE(decode_candidate(encoded.slice(0, size)));
    }
}

}  // namespace
}  // namespace pabal::application
