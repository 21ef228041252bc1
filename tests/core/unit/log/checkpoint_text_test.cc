// Kafka's small text files: they round-trip, and errors name the corrupt line.
#include "log/checkpoint_text.h"

#include <gtest/gtest.h>

namespace pabal::log {
namespace {

std::string refusal(std::string_view text) {
    const auto lines = checkpoint_lines(text);
    return lines.ok() ? "none" : lines.error().message;
}

TEST(CheckpointText, round_trips) {
    const std::string text = checkpoint_text({"orders 0 17", "orders 1 4"});
    EXPECT_EQ(text, "0\n2\norders 0 17\norders 1 4\n");
    const auto lines = checkpoint_lines(text);
    ASSERT_TRUE(lines.ok());
    const std::vector<std::string_view> expected{"orders 0 17", "orders 1 4"};
    EXPECT_EQ(*lines, expected);
}

TEST(CheckpointText, errors_name_the_corrupt_line) {
    EXPECT_EQ(refusal(""), "the version and the entry count are missing");
    EXPECT_EQ(refusal("0\n"), "the version and the entry count are missing");
    EXPECT_EQ(refusal("1\n0\n"), "line 1: the version must be 0");
    EXPECT_EQ(refusal("0\n2\norders 0 17\n"),
              "line 2: the count does not match the 1 line that follows");
    EXPECT_EQ(refusal("0\n-1\n"), "line 2: the count does not match the 0 lines that follow");
}

}  // namespace
}  // namespace pabal::log
