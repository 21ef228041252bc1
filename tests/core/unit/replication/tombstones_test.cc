#include "replication/tombstones.h"

#include <gtest/gtest.h>

namespace pabal::replication {
namespace {

class TombstonesTest : public testing::Test {
protected:
    static constexpr LogBounds behind{Offset(0), Offset(10)};
    static constexpr Offset committed{100};
};

TEST_F(TombstonesTest, ALeaderThatTellsNothingMayHaveRemovedAnyCommittedOne) {
    Tombstones follower(behind.end);
    follower.told({}, LeaderEpoch(1), behind);
    EXPECT_FALSE(follower.may_cross(committed - 1, committed));
    EXPECT_TRUE(follower.may_cross(committed, committed));
}

TEST_F(TombstonesTest, ACopyFromTheStartHoldsUnderOneLeaderAndInheritsItsLosses) {
    const TombstoneBounds leader{.replicated_end = Offset(0), .intact_from = Offset(50)};
    Tombstones follower;
    follower.told(leader, LeaderEpoch(1), {Offset(0), Offset(0)});
    follower.told(leader, LeaderEpoch(1), behind);
    EXPECT_TRUE(follower.may_cross(Offset(49), committed));
    EXPECT_EQ(follower.intact_from(), Offset(50));
    follower.told(leader, LeaderEpoch(2), behind);
    EXPECT_FALSE(follower.may_cross(Offset(49), committed));
    EXPECT_TRUE(follower.may_cross(Offset(50), committed));
}

TEST_F(TombstonesTest, AFollowerBelievesOnlyItsPresentLeader) {
    PartitionLeader partition(BrokerId(0), behind.end, behind, Duration::seconds(30));
    Tombstones follower;
    follower.told({.replicated_end = Offset(7)}, LeaderEpoch(1), behind);
    for (const int epoch : {1, 2}) {
        Leadership leadership;
        leadership.leader = BrokerId(epoch);
        leadership.epoch = LeaderEpoch(epoch);
        partition.lead(leadership, behind, behind.end, Instant());
        EXPECT_EQ(follower.replicated_end(partition), Offset(epoch == 1 ? 7 : 0));
    }
}

}  // namespace
}  // namespace pabal::replication
