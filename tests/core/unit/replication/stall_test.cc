// Which sequences of late (`L`) and prompt (`.`) checks are a stall.
#include "replication/stall.h"

#include <gtest/gtest.h>

#include <string_view>

namespace pabal::replication {
namespace {

bool ends_stalled(std::string_view checks, std::int64_t intervals = 1) {
    Stall stall;
    for (const char check : checks) stall.checked(Duration(), check == 'L', intervals);
    return stall.is_stalled();
}

TEST(Stall, begins_after_a_patience_and_ends_with_the_first_prompt_check) {
    EXPECT_FALSE(ends_stalled("LLLLL"));
    EXPECT_TRUE(ends_stalled("LLLLLL"));
    EXPECT_FALSE(ends_stalled("LLLLLLLLLLLL."));
}

TEST(Stall, frequent_delays_add_up_and_rare_ones_do_not) {
    EXPECT_TRUE(ends_stalled("LLL...LLL...LL"));
    EXPECT_FALSE(ends_stalled("LL........LL........LL........LL........LL"));
}

TEST(Stall, a_stopped_process_is_not_stalled_when_it_continues) {
    EXPECT_FALSE(ends_stalled("LL", 10'000));
}

}  // namespace
}  // namespace pabal::replication
