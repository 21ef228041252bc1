#include "controller/cluster_time.h"

#include <gtest/gtest.h>

#include "base/prng.h"

namespace pabal::controller {
namespace {

class ClusterTimeTest : public testing::Test {
protected:
    static constexpr WallTime right{1'700'000'000'000};
    static constexpr WallTime wrong{1'800'000'000'000};

    static Instant minute(std::int64_t count) { return Instant() + Duration::seconds(60 * count); }
};

TEST_F(ClusterTimeTest, NothingExpiresByOneWrongClockWhoeverIsHeard) {
    int allowed_count = 0;
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        Prng random(seed);
        const auto last = random.between(1, 4);
        const auto faulty = random.between(0, last);
        const auto clock_of = [&](std::int64_t node) {
            const std::int64_t days = node == faulty ? random.between(-1, 1) : 0;
            return WallTime{right.milliseconds + (days * 86'400'000) + random.between(-999, 999)};
        };
        ClusterTime time(clock_of(0));
        Instant now;
        for (int step = 0; step < 50; ++step) {
            now = now + Duration::seconds(random.between(0, 10'000) >> random.below(14));
            time.observed(clock_of(0), now);
            std::map<BrokerId, bool> others;
            for (std::int32_t node = 1; node <= last; ++node) {
                others[BrokerId(node)] = random.chance(1, 2);
                if (random.chance(1, 4)) time.heard(BrokerId(node), clock_of(node));
            }
            time.count_votes(others);
            if (!time.allows_expiry()) continue;
            ++allowed_count;
            ASSERT_TRUE(ClusterTime::agree(time.origin(), right)) << "seed " << seed;
        }
    }
    EXPECT_GT(allowed_count, 7500);
}

TEST_F(ClusterTimeTest, AJumpOfMostClocksIsFollowed) {
    ClusterTime time(wrong);
    for (const WallTime origin : {wrong, right}) {
        time.observed(origin, minute(0));
        time.heard(BrokerId(1), origin);
        time.count_votes({{BrokerId(1), true}, {BrokerId(2), true}});
        EXPECT_EQ(time.origin(), origin);
        EXPECT_TRUE(time.allows_expiry());
    }
}

TEST_F(ClusterTimeTest, WithoutOtherClocksAJumpIsDoubtedForAnHour) {
    ClusterTime time(wrong);
    time.heard(BrokerId(1), std::nullopt);
    time.count_votes({{BrokerId(1), true}});
    EXPECT_TRUE(time.allows_expiry());
    for (const int passed : {0, 60, 61}) {
        time.observed(right, minute(100 + passed));
        EXPECT_EQ(time.origin(), right);
        EXPECT_EQ(time.allows_expiry(), passed > 60);
    }
}

TEST_F(ClusterTimeTest, ANodeThatIsCutOffKeepsTheClustersTimeForAnHour) {
    ClusterTime time(right);
    time.decided(ClusterTime::Basis::majority, right);
    for (const int passed : {0, 60, 61, 1000}) {
        time.observed(wrong, minute(100 + passed));
        EXPECT_EQ(time.origin(), passed <= 60 ? right : wrong);
        EXPECT_EQ(time.allows_expiry(), passed <= 60);
    }
}

}  // namespace
}  // namespace pabal::controller
