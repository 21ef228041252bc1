#include "replication/copy.h"

#include <gtest/gtest.h>

namespace pabal::replication {
namespace {

using Why = CopyStop::Why;

constexpr LogBounds ten_to_twenty{Offset(10), Offset(20)};
constexpr FollowerStep take{FollowerStep::Do::take};
constexpr std::int64_t hour = 3'600'000;

FollowerStep truncation(std::int64_t offset) {
    return {FollowerStep::Do::truncate, Offset(offset)};
}

PartitionCopy::Consent consent(std::int64_t from, std::int64_t to) {
    return {Offset(from), Offset(to)};
}

TEST(PartitionCopyTest, GivesUpOnlyWhatTheConsentCovers) {
    for (const auto narrow : {consent(0, 0), consent(16, 20), consent(15, 19)}) {
        PartitionCopy copy;
        EXPECT_EQ(copy.restrain(truncation(15), ten_to_twenty, narrow, true).what,
                  FollowerStep::Do::back_off);
        EXPECT_EQ(copy.stop().value_or(CopyStop{}).offset, Offset(15));
        EXPECT_EQ(copy.restrain(truncation(15), ten_to_twenty, consent(15, 20), true),
                  truncation(15));
        EXPECT_FALSE(copy.stop());
    }
}

TEST(PartitionCopyTest, OnlyANewCopyJumpsToTheStartOfItsSource) {
    const FollowerStep jump{FollowerStep::Do::restart, Offset(30)};
    PartitionCopy copy;
    EXPECT_EQ(copy.restrain(jump, {Offset(0), Offset(0)}, {}, true), jump);
    EXPECT_EQ(copy.restrain(jump, {Offset(20), Offset(20)}, {}, true).what,
              FollowerStep::Do::back_off);
    EXPECT_EQ(copy.stop().value_or(CopyStop{}).why, Why::gap);
    EXPECT_EQ(copy.restrain(jump, ten_to_twenty, consent(20, 30), true), jump);
}

TEST(PartitionCopyTest, ADivergenceLastsUnlessAnOutdatedLeaderReportedIt) {
    for (const bool is_current : {true, false}) {
        PartitionCopy copy;
        copy.restrain(truncation(15), ten_to_twenty, {}, is_current);
        EXPECT_EQ(copy.restrain(take, ten_to_twenty, {}, true).what,
                  is_current ? FollowerStep::Do::back_off : FollowerStep::Do::take);
    }
}

TEST(PartitionCopyTest, CompactedBatchesAreTakenOnlyWhileNoTombstoneCanBeGone) {
    PartitionCopy copy;
    const auto may_take = [&](std::int64_t now, PartitionCopy::Consent allowed = {}) {
        return copy.may_take_compacted(ten_to_twenty, allowed, WallTime{0}, hour, WallTime{now});
    };
    EXPECT_TRUE(may_take(hour));
    copy.source_ends_at(Offset(20), WallTime{5 * hour}, ten_to_twenty);
    EXPECT_TRUE(may_take(6 * hour));
    EXPECT_FALSE(may_take(6 * hour + 1));
    EXPECT_FALSE(may_take(7 * hour, consent(20, 30))) << "that consent is for a gap";
    EXPECT_TRUE(may_take(7 * hour, consent(20, 20)));
}

TEST(PartitionCopyTest, ACopyThatStaysBehindWasCompleteWhenTheSourceEndedAtItsEnd) {
    PartitionCopy copy;
    copy.source_ends_at(Offset(20), WallTime{1}, {Offset(0), Offset(10)});
    copy.source_ends_at(Offset(25), WallTime{2}, {Offset(0), Offset(15)});
    EXPECT_FALSE(copy.complete_at());
    copy.source_ends_at(Offset(30), WallTime{3}, {Offset(0), Offset(20)});
    EXPECT_EQ(copy.complete_at(), WallTime{1});
}

}  // namespace
}  // namespace pabal::replication
