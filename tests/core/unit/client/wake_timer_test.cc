#include "client/wake_timer.h"

#include <gtest/gtest.h>

#include <map>

namespace pabal::client {
namespace {

class ManualClock final : public io::Clock {
public:
    Instant now() const override { return now_; }
    Instant policy_now() const override { return now_; }
    WallTime wall_now() const override { return {}; }
    io::TimerId at(Instant when, std::function<void()> action) override {
        timers_[++last_] = {when, std::move(action)};
        return last_;
    }
    io::TimerId at_policy(Instant when, std::function<void()> action) override {
        return at(when, std::move(action));
    }
    void cancel(io::TimerId timer) override { timers_.erase(timer); }
    void post(std::function<void()> action) override { at(now_, std::move(action)); }

    void advance_to(Instant now) {
        now_ = now;
        for (auto timer = timers_.begin(); timer != timers_.end();) {
            if (timer->second.first > now) {
                ++timer;
                continue;
            }
            const auto action = std::move(timer->second.second);
            timers_.erase(timer);
            action();
            timer = timers_.begin();
        }
    }

private:
    Instant now_;
    io::TimerId last_ = 0;
    std::map<io::TimerId, std::pair<Instant, std::function<void()>>> timers_;
};

Instant at(int milliseconds) {
    return Instant() + Duration::milliseconds(milliseconds);
}

TEST(WakeTimer, FiresOnceAtTheEarliestTime) {
    ManualClock clock;
    int wakes = 0;
    WakeTimer timer(&clock, [&] { ++wakes; });
    timer.wake_at(at(30));
    timer.wake_at(at(10));
    timer.wake_at(at(20));
    clock.advance_to(at(9));
    EXPECT_EQ(wakes, 0);
    clock.advance_to(at(10));
    EXPECT_EQ(wakes, 1);
    clock.advance_to(at(40));
    EXPECT_EQ(wakes, 1);
    timer.wake_at(at(50));
    clock.advance_to(at(50));
    EXPECT_EQ(wakes, 2);
}

TEST(WakeTimer, NeverFiresAfterItsStop) {
    ManualClock clock;
    int wakes = 0;
    WakeTimer timer(&clock, [&] { ++wakes; });
    timer.wake_at(at(10));
    timer.stop();
    timer.wake_at(at(20));
    clock.advance_to(at(30));
    EXPECT_EQ(wakes, 0);
}

}  // namespace
}  // namespace pabal::client
