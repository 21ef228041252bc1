#include "os/shard.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <atomic>
#include <thread>
#include <vector>

#include "os/policy_time.h"
#include "os/thread_pool.h"

namespace pabal::os {
namespace {

TEST(ShardTest, posted_tasks_run_in_the_order_of_each_thread) {
    Shard shard("test", std::make_shared<PolicyTime>());
    constexpr int threads = 4;
    constexpr int posts = 20000;
    std::vector<int> last(threads, -1);
    int total = 0;
    std::vector<std::thread> posting;
    for (int t = 0; t < threads; ++t) {
        posting.emplace_back([&, t] {
            for (int i = 0; i < posts; ++i) {
                shard.post([&, t, i] {
                    EXPECT_TRUE(shard.is_current());
                    EXPECT_EQ(last[t], i - 1);
                    last[t] = i;
                    ++total;
                });
            }
        });
    }
    for (auto& thread : posting) thread.join();
    shard.run([&] { EXPECT_EQ(total, threads * posts); });
}

TEST(ShardTest, an_idle_shard_uses_no_processor_time) {
    std::atomic<bool> fired{false};
    std::atomic<bool> done{false};
    Shard shard("test", std::make_shared<PolicyTime>());
    const auto used = [&shard] {
        rusage usage{};
        shard.run([&usage] { getrusage(RUSAGE_THREAD, &usage); });
        return usage;
    };
    shard.run([&] {
        shard.at(shard.now() + Duration::milliseconds(200), [&] { fired = true; });
        shard.at(shard.now() + Duration::seconds(3600), [] {});
        shard.at_policy(shard.policy_now() + Duration::seconds(3600), [] {});
    });
    const rusage before = used();
    shard.post([&] {
        shard.at(shard.now() + Duration::milliseconds(300), [&] {
            done = true;
            done.notify_one();
        });
    });
    done.wait(false);
    const rusage after = used();
    EXPECT_TRUE(fired);
    EXPECT_LE(after.ru_nvcsw - before.ru_nvcsw, 8);  // Two alarms, three posts.
}

TEST(ShardTest, busy_posting_does_not_starve_timers) {
    // A task is still queued when the test ends, so what it uses must outlive the shard.
    std::atomic<bool> done{false};
    std::function<void()> spin;
    Shard shard("test", std::make_shared<PolicyTime>());
    spin = [&] {
        if (!done) shard.post(spin);
    };
    shard.run([&] {
        shard.at(shard.now() + Duration::milliseconds(5), [&] {
            done = true;
            done.notify_one();
        });
        shard.post(spin);
    });
    done.wait(false);
}

TEST(PolicyTimeTest, advance_fires_the_timers_of_all_shards_in_order) {
    const auto time = std::make_shared<PolicyTime>();
    Shard first("first", time);
    Shard second("second", time);
    ThreadPool pool("test", 2);
    std::mutex mutex;
    std::vector<int> order;
    const auto note = [&](int value) {
        const std::lock_guard lock(mutex);
        order.push_back(value);
    };
    for (int i = 0; i < 20; ++i) {
        Shard& shard = i % 2 ? first : second;
        Shard& other = i % 2 ? second : first;
        shard.run([&, i] {
            shard.at_policy(shard.policy_now() + Duration::seconds(10 * (i + 1)), [&, i] {
                note(2 * i);
                // Tasks on other shards run before the next timer.
                other.post([&, i] { note(2 * i + 1); });
            });
        });
    }
    time->advance(Duration::seconds(100));
    EXPECT_EQ(order.size(), 20u);
    time->advance(Duration::seconds(1000));
    std::vector<int> expected;
    for (int i = 0; i < 40; ++i) expected.push_back(i);
    EXPECT_EQ(order, expected);
}

TEST(PolicyTimeTest, advance_runs_a_check_only_when_it_has_work_and_at_the_end) {
    const auto time = std::make_shared<PolicyTime>();
    Shard shard("test", time);
    const Duration hour = Duration::seconds(3600);
    const WallTime start = shard.wall_now();
    const auto minute_of = [&](WallTime wall) {
        return (wall.milliseconds - start.milliseconds + 30'000) / 60'000;
    };
    std::int64_t work_minute = 60'010;
    std::vector<std::int64_t> hours_of_runs;
    const auto answer = [](bool value) -> io::Task<bool> { co_return value; };
    const io::PeriodicCheck check{
        hour, [&](WallTime then) { return answer(minute_of(then) >= work_minute); }};
    std::function<void()> schedule = [&] {
        shard.at_check(shard.policy_now() + hour, check, [&] {
            const std::int64_t minute = minute_of(shard.wall_now());
            hours_of_runs.push_back(minute / 60);
            if (minute >= work_minute) work_minute = INT64_MAX;
            schedule();
        });
    };
    shard.run([&] {
        schedule();
        // Gives the check work while its timer is put off to the end.
        shard.at_policy(shard.policy_now() + Duration::seconds(5000 * 3600 + 1800),
                        [&] { work_minute = 0; });
    });
    time->advance(Duration::seconds(9000 * 3600 + 1800));
    EXPECT_EQ(hours_of_runs, (std::vector<std::int64_t>{1001, 5001, 9000}));
}

TEST(PolicyTimeTest, a_hold_that_never_ends_does_not_stop_an_advance) {
    const auto time = std::make_shared<PolicyTime>();
    Shard shard("test", time);
    const io::PeriodicCheck check{Duration::seconds(60), nullptr};
    bool has_run = false;
    shard.run([&] {
        shard.hold_while([] { return true; }, Duration::seconds(5));
        shard.at_check(shard.policy_now() + check.period, check, [&] { has_run = true; });
    });
    time->advance(Duration::seconds(600));
    EXPECT_TRUE(has_run);
}

TEST(PolicyTimeTest, advance_waits_for_the_disk_pool) {
    const auto time = std::make_shared<PolicyTime>();
    Shard shard("test", time);
    ThreadPool pool("test", 2);
    std::vector<int> order;
    const auto work = [](ThreadPool* disk_pool, Shard* on, std::vector<int>* noted,
                         int value) -> io::Task<void> {
        std::function<void()> sleep = [] {
            std::this_thread::sleep_for(std::chrono::milliseconds(20));
        };
        co_await disk_pool->run(on, sleep);
        noted->push_back(value);
    };
    shard.run([&] {
        shard.at_policy(shard.policy_now() + Duration::seconds(10),
                        [&] { io::detach(work(&pool, &shard, &order, 1)); });
        shard.at_policy(shard.policy_now() + Duration::seconds(20), [&] { order.push_back(2); });
    });
    time->advance(Duration::seconds(30));
    EXPECT_EQ(order, (std::vector<int>{1, 2}));
}

TEST(PolicyTimeTest, advancing_a_busy_shard_ends) {
    const auto time = std::make_shared<PolicyTime>();
    std::atomic<bool> done{false};
    std::function<void()> spin;
    Shard shard("test", time);
    spin = [&] {
        if (!done) shard.post(spin);
    };
    shard.post([&] { spin(); });
    Instant before;
    shard.run([&] { before = shard.policy_now(); });
    time->advance(Duration::seconds(60));
    shard.run([&] { EXPECT_GE(shard.policy_now() - before, Duration::seconds(60)); });
    done = true;
}

TEST(PolicyTimeTest, policy_time_never_goes_back) {
    const auto time = std::make_shared<PolicyTime>();
    std::atomic<bool> done{false};
    Instant last;
    std::function<void()> look;
    Shard shard("test", time);
    look = [&] {
        const Instant now = shard.policy_now();
        EXPECT_GE(now, last);
        last = now;
        if (!done) shard.at(shard.now() + Duration::microseconds(10), look);
    };
    shard.post([&] { look(); });
    for (int i = 0; i < 50; ++i) time->advance(Duration::milliseconds(10));
    done = true;
}

}  // namespace
}  // namespace pabal::os
