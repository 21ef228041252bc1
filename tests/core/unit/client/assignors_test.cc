#include "client/assignors.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "base/prng.h"

namespace pabal::client {
namespace {

using Counts = std::map<std::string, std::int32_t>;
using Members = std::vector<MemberSubscription>;

MemberSubscription member(std::string id, std::vector<std::string> topics) {
    MemberSubscription one;
    one.member_id = std::move(id);
    one.topics = std::move(topics);
    return one;
}

std::string text(const std::vector<NamedPartition>& partitions) {
    std::string out;
    for (const auto& partition : partitions) {
        out += (out.empty() ? "" : " ") + partition.topic +
               std::to_string(partition.partition.value());
    }
    return out;
}

std::map<std::string, std::string> texts(const Assignments& assignments) {
    std::map<std::string, std::string> out;
    for (const auto& [id, partitions] : assignments) out[id] = text(partitions);
    return out;
}

using Texts = std::map<std::string, std::string>;

// The example of Kafka's documentation: two topics with three partitions, two members.
TEST(Assignors, RangeDividesEachTopic) {
    const Members members = {member("C1", {"t", "u"}), member("C0", {"t", "u"})};
    EXPECT_EQ(texts(assign(Assignor::range, members, {{"t", 3}, {"u", 3}})),
              (Texts{{"C0", "t0 t1 u0 u1"}, {"C1", "t2 u2"}}));
}

TEST(Assignors, RoundRobinAssignsOnePartitionAtATime) {
    const Members members = {member("C0", {"t", "u"}), member("C1", {"t", "u"})};
    EXPECT_EQ(texts(assign(Assignor::round_robin, members, {{"t", 3}, {"u", 3}})),
              (Texts{{"C0", "t0 t2 u1"}, {"C1", "t1 u0 u2"}}));
}

// The example of Kafka's documentation: three topics with one, two and three partitions.
TEST(Assignors, RoundRobinSkipsMembersWithoutTheTopic) {
    const Members members = {member("C0", {"t"}), member("C1", {"t", "u"}),
                             member("C2", {"t", "u", "v"})};
    EXPECT_EQ(texts(assign(Assignor::round_robin, members, {{"t", 1}, {"u", 2}, {"v", 3}})),
              (Texts{{"C0", "t0"}, {"C1", "u0"}, {"C2", "u1 v0 v1 v2"}}));
}

TEST(Assignors, StaticMembersComeFirstInTheOrderOfInstanceIds) {
    Members members = {member("a", {"t"}), member("b", {"t"}), member("c", {"t"})};
    members[1].instance_id = "z";
    members[2].instance_id = "y";
    EXPECT_EQ(texts(assign(Assignor::range, members, {{"t", 3}})),
              (Texts{{"a", "t2"}, {"b", "t1"}, {"c", "t0"}}));
}

TEST(Assignors, UnknownTopicsAreNotAssigned) {
    const Members members = {member("a", {"no"}), member("b", {})};
    for (const Assignor assignor :
         {Assignor::range, Assignor::round_robin, Assignor::sticky, Assignor::cooperative_sticky}) {
        EXPECT_EQ(texts(assign(assignor, members, {{"t", 3}})), (Texts{{"a", ""}, {"b", ""}}));
    }
}

TEST(Assignors, StickyKeepsPartitionsUnlessThatIsUnfair) {
    const Counts counts = {{"t", 6}};
    Members members = {member("a", {"t"}), member("b", {"t"})};
    auto first = assign(Assignor::sticky, members, counts);
    for (auto& one : members) {
        one.owned = first[one.member_id];
        one.generation = 1;
    }
    members.push_back(member("c", {"t"}));
    const auto second = assign(Assignor::sticky, members, counts);
    for (const auto& one : members) {
        EXPECT_EQ(second.at(one.member_id).size(), 2u);
        if (one.owned.empty()) continue;
        for (const auto& partition : second.at(one.member_id)) {
            EXPECT_TRUE(std::count(one.owned.begin(), one.owned.end(), partition));
        }
    }
}

TEST(Assignors, StickyPrefersTheClaimOfTheLaterGeneration) {
    Members members = {member("a", {"t"}), member("b", {"t"})};
    const NamedPartition zero{"t", PartitionIndex(0)};
    const NamedPartition one{"t", PartitionIndex(1)};
    members[0].owned = {zero};
    members[0].generation = 1;
    members[1].owned = {zero, one};
    members[1].generation = 2;
    EXPECT_EQ(texts(assign(Assignor::sticky, members, {{"t", 3}})),
              (Texts{{"a", "t2"}, {"b", "t0 t1"}}));
    members[0].generation = 2;
    EXPECT_EQ(texts(assign(Assignor::sticky, members, {{"t", 2}})),
              (Texts{{"a", "t0"}, {"b", "t1"}}));
}

TEST(Assignors, CooperativeAssignsAPartitionOnlyAfterItsRevocation) {
    Members members = {member("a", {"t"}), member("b", {"t"})};
    for (int index = 0; index < 4; ++index) {
        members[0].owned.push_back({"t", PartitionIndex(index)});
    }
    members[0].generation = 1;
    const auto first = assign(Assignor::cooperative_sticky, members, {{"t", 4}});
    EXPECT_EQ(first.at("a").size(), 2u);
    EXPECT_TRUE(first.at("b").empty());
    members[0].owned = first.at("a");
    members[0].generation = 2;
    const auto second = assign(Assignor::cooperative_sticky, members, {{"t", 4}});
    EXPECT_EQ(second.at("a"), first.at("a"));
    EXPECT_EQ(second.at("b").size(), 2u);
}

// For any members, topics and earlier assignments: each partition of a subscribed topic is assigned
// to one subscriber, and no member has two partitions fewer than another one that could give it
// one.
TEST(Assignors, AssignEachPartitionOnceAndFairly) {
    Prng random(42);
    for (int round = 0; round < 300; ++round) {
        Counts counts;
        for (const char* topic : {"t", "u", "v"}) {
            if (random.between(0, 3) > 0) counts[topic] = static_cast<int>(random.between(1, 9));
        }
        Members members;
        const auto size = random.between(1, 6);
        for (std::int64_t index = 0; index < size; ++index) {
            auto one = member("m" + std::to_string(index), {});
            for (const char* topic : {"t", "u", "v"}) {
                if (random.between(0, 2) > 0) one.topics.push_back(topic);
            }
            one.generation = static_cast<std::int32_t>(random.between(-1, 3));
            for (std::int64_t owned = random.between(0, 8); owned > 0; --owned) {
                one.owned.push_back({random.between(0, 1) ? "t" : "u",
                                     PartitionIndex(static_cast<int>(random.between(0, 10)))});
            }
            members.push_back(std::move(one));
        }
        for (const Assignor assignor : {Assignor::range, Assignor::round_robin, Assignor::sticky}) {
            const auto assignments = assign(assignor, members, counts);
            std::set<NamedPartition> seen;
            for (const auto& one : members) {
                for (const auto& partition : assignments.at(one.member_id)) {
                    EXPECT_TRUE(seen.insert(partition).second);
                    EXPECT_TRUE(std::count(one.topics.begin(), one.topics.end(), partition.topic));
                }
            }
            std::size_t wanted = 0;
            for (const auto& [topic, count] : counts) {
                const bool read = std::any_of(members.begin(), members.end(), [&](const auto& one) {
                    return std::count(one.topics.begin(), one.topics.end(), topic) > 0;
                });
                if (read) wanted += static_cast<std::size_t>(count);
            }
            EXPECT_EQ(seen.size(), wanted);
            if (assignor != Assignor::sticky) continue;
            for (const auto& one : members) {
                const auto load = assignments.at(one.member_id).size();
                for (const auto& [other, partitions] : assignments) {
                    for (const auto& partition : partitions) {
                        if (!std::count(one.topics.begin(), one.topics.end(), partition.topic))
                            continue;
                        EXPECT_LT(partitions.size(), load + 2);
                    }
                }
            }
        }
    }
}

using Owners = std::map<NamedPartition, std::size_t>;  // Indexes of members.
// The sum of the squared loads, which is least if they are equal; then the partitions that move.
using Cost = std::pair<std::size_t, std::size_t>;

Cost cost_of(const Owners& before, const Owners& after) {
    std::map<std::size_t, std::size_t> loads;
    Cost cost;
    for (const auto& [partition, owner] : after) {
        cost.first += 2 * loads[owner]++ + 1;
        if (before.contains(partition) && before.at(partition) != owner) ++cost.second;
    }
    return cost;
}

// Tries every assignment of the partitions from `next` on.
Cost least_cost(const Members& members, const Owners& before, Owners* after,
                Owners::iterator next) {
    if (next == after->end()) return cost_of(before, *after);
    Cost least{SIZE_MAX, SIZE_MAX};
    for (std::size_t index = 0; index < members.size(); ++index) {
        if (std::ranges::count(members[index].topics, next->first.topic) == 0) continue;
        next->second = index;
        least = std::min(least, least_cost(members, before, after, std::next(next)));
    }
    return least;
}

Owners rebalance(Assignor assignor, Members* members, const Counts& counts) {
    const Assignments assignments = assign(assignor, *members, counts);
    Owners owners;
    for (std::size_t index = 0; index < members->size(); ++index) {
        MemberSubscription& one = (*members)[index];
        one.owned = assignments.at(one.member_id);
        for (const auto& partition : one.owned) owners[partition] = index;
    }
    return owners;
}

TEST(Assignors, StickyMovesTheFewestPartitionsThatTheBestBalanceNeeds) {
    Prng random(7);
    for (int round = 0; round < 200; ++round) {
        Members members;
        const bool are_alike = random.between(0, 2) == 0;
        for (std::int64_t left = random.between(2, 4); left > 0; --left) {
            members.push_back(member("m" + std::to_string(left), {}));
            for (const char* topic : {"t", "u", "v"}) {
                if (are_alike || random.between(0, 2) > 0) members.back().topics.push_back(topic);
            }
        }
        Counts counts;
        Owners before;
        for (const char* topic : {"t", "u", "v"}) {
            counts[topic] = static_cast<int>(random.between(1, 3));
            for (int index = 0; index < counts[topic]; ++index) {
                const auto owner = static_cast<std::size_t>(random.between(0, 3));
                if (owner >= members.size()) continue;
                if (std::ranges::count(members[owner].topics, topic) == 0) continue;
                members[owner].owned.push_back({topic, PartitionIndex(index)});
                before[members[owner].owned.back()] = owner;
            }
        }
        Members cooperating = members;
        const Owners after = rebalance(Assignor::sticky, &members, counts);
        Owners tried = after;
        const Cost least = least_cost(members, before, &tried, tried.begin());
        EXPECT_EQ(cost_of(before, after), least) << "round " << round;

        rebalance(Assignor::cooperative_sticky, &cooperating, counts);
        const Owners second = rebalance(Assignor::cooperative_sticky, &cooperating, counts);
        EXPECT_EQ(cost_of(before, second), least) << "round " << round;
    }
}

TEST(Assignors, StickyMovesPartitionsOnlyToTheMemberThatJoins) {
    const Counts counts = {{"t", 48}};
    Members members = {member("m1", {"t"})};
    Owners before = rebalance(Assignor::sticky, &members, counts);
    for (std::size_t size = 2; size <= 9; ++size) {
        members.push_back(member("m" + std::to_string(size), {"t"}));
        const Owners after = rebalance(Assignor::sticky, &members, counts);
        EXPECT_EQ(cost_of(before, after).second, 48 / size);
        before = after;
    }
}

TEST(Assignors, StickyTakesPartitionsOfEachTopicFromAMemberWithTooMany) {
    const Counts counts = {{"t", 2}, {"u", 2}};
    Members members = {member("a", {"t", "u"})};
    rebalance(Assignor::sticky, &members, counts);
    members.push_back(member("b", {"t", "u"}));
    EXPECT_EQ(texts(assign(Assignor::sticky, members, counts)),
              (Texts{{"a", "t1 u1"}, {"b", "t0 u0"}}));
}

}  // namespace
}  // namespace pabal::client
