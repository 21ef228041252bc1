#include "broker/gathering.h"

#include <gtest/gtest.h>

namespace pabal::broker {
namespace {

constexpr std::size_t default_turn_bytes = 256 << 10;

// How many of a thousand large requests wait, if every `period`th of those shares a write.
int waiting_of_a_thousand(int period) {
    Gathering gathering;
    int count = 0;
    for (int i = 0; i < 1000; ++i) {
        if (gathering.should_wait(16'000, default_turn_bytes))
            gathering.waited(++count % period == 0);
    }
    return count;
}

TEST(Gathering, small_requests_do_not_wait) {
    EXPECT_FALSE(Gathering().should_wait(4095, default_turn_bytes));
    EXPECT_TRUE(Gathering().should_wait(4096, default_turn_bytes));
}

TEST(Gathering, requests_wait_as_long_as_some_share_a_write) {
    EXPECT_EQ(waiting_of_a_thousand(5), 1000);
}

TEST(Gathering, requests_that_share_no_write_try_again_after_a_pause) {
    EXPECT_EQ(waiting_of_a_thousand(10'000), 4 * Gathering::most_misses);
}

}  // namespace
}  // namespace pabal::broker
