#include "streams/progress.h"

#include <gtest/gtest.h>

namespace pabal::streams {
namespace {

constexpr Time second = 1'000'000;
constexpr Duration beat = Duration::seconds(1);

Progress active(Time time, Time as_of) {
    return {time, time, false, false, as_of};
}
Progress idle(Time time, Time as_of) {
    return {time, end_of_time, true, true, as_of};
}

TEST(SourceTime, GoesOnOnlyAsFarAsTheBrokerConfirmsTheSilence) {
    SourceTime source(beat, beat, 0);
    source.read(500 * second, 0);
    for (const Time at : {0, 1, 2, 3}) source.reached_end(at * second, false);
    EXPECT_EQ(source.progress(3 * second).time, 502 * second);
    EXPECT_EQ(source.progress(60 * second).time, 502 * second);
    EXPECT_EQ(source.progress(60 * second).reach, 502 * second);
}

TEST(SourceTime, GivesProducersABeatAfterAnOutage) {
    SourceTime source(beat, beat, 0);
    source.read(500 * second, 0);
    source.reached_end(60 * second, false);
    EXPECT_EQ(source.progress(60 * second).time, 500 * second);
    source.reached_end(61 * second, false);
    EXPECT_EQ(source.progress(61 * second).time, 560 * second);
}

TEST(SourceTime, AnOpenTransactionIsNoSilence) {
    SourceTime source(beat, beat, 0);
    source.read(500 * second, 0);
    for (const Time at : {0, 1, 2, 3}) source.reached_end(at * second, true);
    EXPECT_EQ(source.progress(3 * second).time, 500 * second);
    EXPECT_EQ(source.progress(3 * second).reach, end_of_time);
}

TEST(Watermark, IsTheTimeOfTheSlowestLane) {
    Watermark watermark(beat);
    EXPECT_EQ(watermark.combine(std::array{active(9, 0), active(no_time, 0)}).time, no_time);
    EXPECT_EQ(watermark.combine(std::array{active(9, 0), active(4, 0)}).time, 4);
    EXPECT_EQ(watermark.combine(std::array{active(9, 0), active(2, 0)}).time, 4);
}

TEST(Watermark, PassesAnIdleLaneOnlyWhileThatKeepsReporting) {
    Watermark watermark(beat);
    EXPECT_EQ(watermark.combine(std::array{active(90, 0), idle(4, 0)}).time, 4);
    EXPECT_EQ(watermark.combine(std::array{active(95, 60 * second), idle(4, 0)}).time, 4);
    EXPECT_EQ(watermark.combine(std::array{active(95, 60 * second), idle(4, second)}).time, 90);
}

TEST(Watermark, WaitsForALaneThatWakesUpWithinABeat) {
    Watermark watermark(beat);
    watermark.combine(std::array{active(90, 0), idle(4, 0), idle(4, 0)});
    EXPECT_EQ(
        watermark.combine(std::array{active(90, second), active(7, second), idle(4, second)}).time,
        7);
}

TEST(Watermark, FollowsTheFastestLaneIfAllAreIdle) {
    Watermark watermark(beat);
    const Progress all = watermark.combine(std::array{idle(90, second), idle(no_time, second)});
    EXPECT_EQ(all.time, 90);
    EXPECT_TRUE(all.is_idle);
}

TEST(Deferral, ReachesTheEndOfItsInputOnlyWithAFlush) {
    Deferral deferral;
    EXPECT_FALSE(deferral.behind(idle(4, 0), true).was_at_end);
    EXPECT_TRUE(deferral.behind(idle(4, 0), false).was_at_end);
    EXPECT_TRUE(deferral.behind(idle(9, 0), true).was_at_end);
}

}  // namespace
}  // namespace pabal::streams
