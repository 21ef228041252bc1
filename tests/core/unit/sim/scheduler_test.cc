// The single-threaded scheduler: determinism, fairness between lanes, pausing.
#include "sim/scheduler.h"

#include <gtest/gtest.h>

#include <set>

#include "sim/clock.h"

namespace pabal::sim {
namespace {

// Runs three lanes that post to each other at random; returns the hash of the trace.
std::uint64_t busy_run(std::uint64_t seed, std::string* order) {
    Scheduler scheduler(seed);
    Prng random = scheduler.random("test");
    LaneId lanes[3];
    for (auto& lane : lanes) lane = scheduler.add_lane("lane");
    int left = 500;
    std::function<void(int)> act = [&](int lane) {
        if (order) *order += static_cast<char>('a' + lane);
        if (left-- <= 0) return;
        const auto target = static_cast<int>(random.below(3));
        if (random.chance(1, 2)) {
            scheduler.post(lanes[target], [&act, target] { act(target); });
        } else {
            const auto delay = Duration::nanoseconds(random.between(0, 5000));
            scheduler.at(scheduler.now() + delay, lanes[target], [&act, target] { act(target); });
        }
    };
    for (int lane = 0; lane < 3; ++lane) {
        for (int i = 0; i < 4; ++i) scheduler.post(lanes[lane], [&act, lane] { act(lane); });
    }
    while (scheduler.step()) {
    }
    return scheduler.trace().hash();
}

TEST(Scheduler, equal_seeds_give_equal_traces) {
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        std::string first;
        std::string second;
        EXPECT_EQ(busy_run(seed, &first), busy_run(seed, &second));
        EXPECT_EQ(first, second);
    }
    EXPECT_NE(busy_run(1, nullptr), busy_run(2, nullptr));
}

// The trace must be equal on every compiler and machine, so that a seed always repeats its failure.
TEST(Scheduler, a_trace_is_the_same_everywhere) {
    EXPECT_EQ(busy_run(42, nullptr), 13691678614896145440ull);
}

TEST(Scheduler, a_lane_keeps_the_order_of_its_posts_and_the_seed_picks_the_lane) {
    std::set<std::string> interleavings;
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        Scheduler scheduler(seed);
        const auto a = scheduler.add_lane("a");
        const auto b = scheduler.add_lane("b");
        std::string order;
        for (char c : {'1', '2', '3'}) {
            scheduler.post(a, [&order, c] { order += c; });
            scheduler.post(b, [&order, c] { order += static_cast<char>(c - '1' + 'x'); });
        }
        scheduler.drain();
        std::string of_a;
        std::string of_b;
        for (char c : order) (c < 'a' ? of_a : of_b) += c;
        EXPECT_EQ(of_a, "123");
        EXPECT_EQ(of_b, "xyz");
        interleavings.insert(order);
    }
    EXPECT_GT(interleavings.size(), 10u);
}

TEST(Scheduler, a_busy_lane_does_not_delay_timers) {
    Scheduler scheduler(1);
    const auto lane = scheduler.add_lane("busy");
    bool fired = false;
    scheduler.at(scheduler.now() + Duration::milliseconds(1), lane, [&] { fired = true; });
    std::function<void()> again = [&] {
        if (!fired) scheduler.post(lane, again);
    };
    scheduler.post(lane, again);
    EXPECT_TRUE(
        scheduler.run_until([&] { return fired; }, scheduler.now() + Duration::milliseconds(100)));
}

TEST(Scheduler, a_paused_lane_waits_while_time_passes) {
    Scheduler scheduler(1);
    const auto paused = scheduler.add_lane("paused");
    int ran = 0;
    scheduler.set_paused(paused, true);
    scheduler.post(paused, [&] { ++ran; });
    scheduler.at(scheduler.now() + Duration::seconds(1), paused, [&] { ++ran; });
    scheduler.run_for(Duration::seconds(2));
    EXPECT_EQ(ran, 0);
    scheduler.set_paused(paused, false);
    scheduler.drain();
    EXPECT_EQ(ran, 2);
}

TEST(Scheduler, a_removed_lane_never_runs_again) {
    Scheduler scheduler(1);
    const auto lane = scheduler.add_lane("gone");
    int ran = 0;
    scheduler.post(lane, [&] { ++ran; });
    scheduler.at(scheduler.now() + Duration::milliseconds(1), lane, [&] { ++ran; });
    scheduler.remove_lane(lane);
    scheduler.run_for(Duration::seconds(1));
    EXPECT_EQ(ran, 0);
}

TEST(SimClock, skewed_clocks_drift_apart_and_never_fire_early) {
    Scheduler scheduler(1);
    Clock fast(scheduler, "fast", {Duration::seconds(5), 200, Duration()});
    Clock slow(scheduler, "slow", {Duration::seconds(1), -200, Duration()});
    const auto apart = fast.now() - slow.now();
    for (Clock* clock : {&fast, &slow}) {
        const Instant when = clock->now() + Duration::seconds(1000);
        clock->at(when, [clock, when] {
            EXPECT_GE(clock->now(), when);
            EXPECT_LT(clock->now(), when + Duration::microseconds(10));
        });
    }
    scheduler.run_for(Duration::seconds(2000));
    const auto drifted = (fast.now() - slow.now()) - apart;
    EXPECT_EQ(drifted.to_milliseconds(), 800);
}

}  // namespace
}  // namespace pabal::sim
