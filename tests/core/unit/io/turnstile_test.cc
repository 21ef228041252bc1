#include "io/turnstile.h"

#include <gtest/gtest.h>

#include "io/gate.h"
#include "io/task.h"
#include "sim/clock.h"

namespace pabal::io {
namespace {

Task<void> pass_through(Turnstile* turnstile, Clock* clock, char name, std::string* events) {
    Turnstile::Pass pass(turnstile, clock);
    co_await pass.admitted();
    *events += name;
    Turn turn(*clock);
    co_await turn;
    *events += name;
}

TEST(Turnstile, admits_one_at_a_time_in_the_order_of_arrival) {
    sim::Scheduler scheduler(1);
    sim::Clock clock(scheduler, "shard", {});
    Turnstile turnstile;
    std::string events;
    for (const char name : {'a', 'b'}) detach(pass_through(&turnstile, &clock, name, &events));
    EXPECT_EQ(events, "a");
    scheduler.step();
    // It arrives after the first has left, and before the second has resumed.
    detach(pass_through(&turnstile, &clock, 'c', &events));
    scheduler.drain();
    EXPECT_EQ(events, "aabbcc");
    EXPECT_TRUE(turnstile.is_free());
}

}  // namespace
}  // namespace pabal::io
