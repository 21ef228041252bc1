// The quorum with random faults, one run per seed: its invariants hold, it recovers when the faults
// end, and violations would be detected.
#include <gtest/gtest.h>

#include "base/probe.h"
#include "tests/core/unit/raft/quorum_world.h"

namespace pabal::raft {
namespace {

// Runs a quorum; returns an empty text, or the first violation.
std::string live(WorldOptions options, Duration duration) {
    QuorumWorld world(options);
    world.run_for(duration);
    if (!world.violation().empty()) return world.violation();
    world.heal();
    const Offset before = world.committed();
    const bool goes_on = world.run_until(
        [&] {
            if (world.leader() >= 0 && world.committed() <= before + 5) world.propose();
            for (int node = 0; node < options.voters && options.losses; ++node)
                if (!world.is_whole(node)) return false;
            return world.committed() > before + 5 && world.everybody_has(world.committed());
        },
        Duration::seconds(10));
    if (!world.violation().empty()) return world.violation();
    return goes_on ? "" : "liveness: the nodes did not commit a record after the faults ended";
}

WorldOptions options(std::uint64_t seed) {
    WorldOptions options;
    options.seed = seed;
    options.voters = seed % 3 == 0 ? 5 : 3;
    options.observers = seed % 4 == 0 ? 1 : 0;
    options.snapshots = seed % 2 == 0;
    return options;
}

// Three nodes start as voters, and two more may become voters.
WorldOptions changing(std::uint64_t seed) {
    WorldOptions options;
    options.seed = seed;
    options.voters = seed % 3 == 0 ? 1 : 3;
    options.observers = 2;
    options.snapshots = seed % 2 == 0;
    options.dynamic = true;
    return options;
}

TEST(RandomQuorum, keeps_its_invariants_while_voters_change) {
    for (std::uint64_t seed = 1; seed <= 150; ++seed)
        ASSERT_EQ(live(changing(seed), Duration::seconds(20)), "") << "seed " << seed;
}

TEST(RandomQuorum, changes_its_voters_often) {
    int changes = 0;
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        QuorumWorld world(changing(seed));
        world.run_for(Duration::seconds(20));
        changes += world.changes_of_voters();
    }
    EXPECT_GT(changes, 50);
}

TEST(RandomQuorum, keeps_its_invariants_during_faults) {
    for (std::uint64_t seed = 1; seed <= 150; ++seed)
        ASSERT_EQ(live(options(seed), Duration::seconds(20)), "") << "seed " << seed;
}

WorldOptions losing(std::uint64_t seed) {
    WorldOptions options;
    options.seed = seed;
    options.dynamic = seed % 3 == 0;
    options.voters = options.dynamic ? 3 : 2 + static_cast<int>(seed % 4);
    options.observers = options.dynamic ? 2 : 0;
    options.snapshots = seed % 5 < 2;
    options.losses = true;
    return options;
}

TEST(RandomQuorum, keeps_its_invariants_while_voters_lose_data) {
    for (std::uint64_t seed = 1; seed <= 100; ++seed)
        ASSERT_EQ(live(losing(seed), Duration::seconds(20)), "") << "seed " << seed;
}

TEST(RandomQuorum, loses_data_often) {
    int losses = 0;
    for (std::uint64_t seed = 1; seed <= 12; ++seed) {
        QuorumWorld world(losing(seed));
        world.run_for(Duration::seconds(20));
        losses += world.losses();
    }
    EXPECT_GT(losses, 50);
}

TEST(RandomQuorum, detects_a_voter_that_ignores_its_loss) {
    probe::begin("voter-ignores-its-loss");
    std::string noticed;
    for (std::uint64_t seed = 1; seed <= 400 && !noticed.starts_with("leader-completeness"); ++seed)
        noticed = live(losing(seed), Duration::seconds(20));
    probe::end();
    EXPECT_TRUE(noticed.starts_with("leader-completeness"));
}

// A voter helps to replace a leader that is cut off, loses its disk, and meets only that leader.
std::string meet_deposed_leader() {
    QuorumWorld world({1, 3, 0, false, false});
    world.run_for(Duration::seconds(1));
    const int deposed = world.leader();
    const Offset before = world.committed();
    for (int node = 0; node < 3; ++node) world.cut(deposed, node, true);
    world.propose();
    world.tell_of_death(deposed);
    EXPECT_TRUE(world.run_until([&] { return world.committed() > before; }, Duration::seconds(1)));
    const int wiped = 3 - deposed - world.leader();
    world.wipe(wiped);
    world.cut(wiped, world.leader(), true);
    world.cut(wiped, deposed, false);
    world.run_for(Duration::milliseconds(10));  // Until no message is on its way.
    world.start(wiped);
    world.run_for(Duration::seconds(5));
    return world.violation();
}

TEST(WipedVoter, does_not_help_a_deposed_leader_to_commit) {
    EXPECT_EQ(meet_deposed_leader(), "");
    probe::begin("incomplete-voter-trusts-any-leader");
    EXPECT_NE(meet_deposed_leader(), "");
    probe::end();
}

TEST(RandomQuorum, detects_each_sabotage) {
    for (const char* broken :
         {"vote-is-given-twice", "vote-for-a-shorter-log", "vote-is-not-saved",
          "commit-without-a-majority", "commit-of-earlier-epochs", "divergence-goes-unnoticed",
          "fetch-vouches-for-what-is-not-durable", "late-answers-are-believed"}) {
        probe::begin(broken);
        std::string noticed;
        std::uint64_t seed = 1;
        for (; seed <= 400 && noticed.empty(); ++seed)
            noticed = live(options(seed), Duration::seconds(20));
        probe::end();
        EXPECT_NE(noticed, "") << broken << " was not detected";
        RecordProperty(broken, noticed + " in seed " + std::to_string(seed - 1));
    }
}

TEST(RandomQuorum, detects_each_sabotage_of_voter_changes) {
    for (const char* broken : {"voters-change-two-at-a-time"}) {
        probe::begin(broken);
        std::string noticed;
        std::uint64_t seed = 1;
        for (; seed <= 400 && noticed.empty(); ++seed)
            noticed = live(changing(seed), Duration::seconds(20));
        probe::end();
        EXPECT_NE(noticed, "") << broken << " was not detected";
        RecordProperty(broken, noticed + " in seed " + std::to_string(seed - 1));
    }
}

TEST(ElectionTimes, of_a_new_quorum_are_short) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        QuorumWorld world({seed, 3, 0, false, false});
        ASSERT_TRUE(world.run_until([&] { return world.committed() > Offset(0); },
                                    Duration::milliseconds(150)))
            << "seed " << seed << " " << world.violation();
    }
}

TEST(ElectionTimes, after_a_noticed_crash_are_short) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        QuorumWorld world({seed, 3, 0, false, false});
        world.run_for(Duration::seconds(1));
        const int dead = world.leader();
        ASSERT_GE(dead, 0);
        const Offset before = world.committed();
        world.tell_of_death(dead);
        world.kill(dead);
        EXPECT_TRUE(world.run_until([&] { return world.committed() > before; },
                                    Duration::milliseconds(200)))
            << "seed " << seed << " " << world.violation();
    }
}

TEST(ElectionTimes, after_a_clean_shutdown_are_short) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        QuorumWorld world({seed, 3, 0, false, false});
        world.run_for(Duration::seconds(1));
        const int old = world.resign_leader();
        ASSERT_GE(old, 0);
        EXPECT_TRUE(world.run_until([&] { return world.leader() >= 0 && world.leader() != old; },
                                    Duration::milliseconds(100)))
            << "seed " << seed;
    }
}

TEST(ElectionTimes, an_idle_quorum_keeps_its_leader) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        QuorumWorld world({seed, 5, 1, false, false});
        world.run_for(Duration::seconds(60));
        EXPECT_EQ(world.violation(), "");
        EXPECT_LE(world.elections(), 2) << "seed " << seed;
    }
}

}  // namespace
}  // namespace pabal::raft
