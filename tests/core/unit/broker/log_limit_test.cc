// The limit on log lines.
#include "broker/log_limit.h"

#include <gtest/gtest.h>

namespace pabal::broker {
namespace {

TEST(LogLimit, lines_beyond_the_limit_are_counted_until_the_period_ends) {
    LogLimit limit(2, Duration::seconds(60));
    const Instant start;
    EXPECT_TRUE(limit.admit(start));
    EXPECT_TRUE(limit.admit(start));
    EXPECT_FALSE(limit.admit(start));
    EXPECT_FALSE(limit.admit(start + Duration::seconds(59)));
    EXPECT_TRUE(limit.admit(start + Duration::seconds(60)));
    EXPECT_EQ(limit.take_dropped_count(), 2u);
    EXPECT_EQ(limit.take_dropped_count(), 0u);
}

}  // namespace
}  // namespace pabal::broker
