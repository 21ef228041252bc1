// When librdkafka is asked to repeat a heartbeat.
#include "broker/first_heartbeat.h"

#include <gtest/gtest.h>

namespace pabal::broker {
namespace {

TEST(FirstHeartbeat, is_repeated_once_if_another_request_cuts_it_short) {
    FirstHeartbeat first;
    EXPECT_EQ(first.amend(ErrorCode::none, Duration(), true), ErrorCode::request_timed_out);
    EXPECT_EQ(first.amend(ErrorCode::none, Duration(), true), ErrorCode::none);
    EXPECT_EQ(first.amend(ErrorCode::none, Duration(), true), ErrorCode::none);
}

TEST(FirstHeartbeat, stands_if_it_has_news_or_has_waited) {
    constexpr auto news = ErrorCode::rebalance_in_progress;
    EXPECT_EQ(FirstHeartbeat().amend(news, Duration(), true), news);
    EXPECT_EQ(FirstHeartbeat().amend(ErrorCode::none, Duration(), false), ErrorCode::none);
    EXPECT_EQ(FirstHeartbeat().amend(ErrorCode::none, Duration::seconds(1), true), ErrorCode::none);
}

TEST(FirstHeartbeat, costs_no_assignment_if_the_member_joins_again_before_the_repetition) {
    for (const auto outdated : {ErrorCode::illegal_generation, ErrorCode::unknown_member_id}) {
        FirstHeartbeat first;
        ASSERT_EQ(first.amend(ErrorCode::none, Duration(), true), ErrorCode::request_timed_out);
        EXPECT_EQ(first.amend(outdated, Duration(), false), ErrorCode::none);
        EXPECT_EQ(first.amend(outdated, Duration(), false), outdated);
    }
}

}  // namespace
}  // namespace pabal::broker
