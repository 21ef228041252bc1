#include "base/double_text.h"

#include <gtest/gtest.h>

#include <cmath>

namespace pabal {
namespace {

using namespace std::string_view_literals;

TEST(DoubleText, reads_decimal_numbers) {
    EXPECT_EQ(parse_double("-1.5e+3"), -1500.0);
    EXPECT_EQ(parse_double(".1"), 0.1);
    EXPECT_EQ(parse_double("7."), 7.0);
    EXPECT_EQ(parse_double("0e-999"), 0.0);
    EXPECT_EQ(parse_double("5e-324"), 5e-324);
    EXPECT_EQ(parse_double("9007199254740993"), 0x1p53);
    EXPECT_EQ(parse_double("-Infinity"), -HUGE_VAL);
    EXPECT_TRUE(std::isnan(parse_double("NaN").value_or(0)));
    EXPECT_EQ(parse_double("125"sv.substr(0, 2)), 12.0);
}

TEST(DoubleText, refuses_other_texts) {
    for (const char* text : {"", "-", ".", "+1", " 1", "1 ", "1,5", "1e", "0x10", "-0X1p3"})
        EXPECT_EQ(parse_double(text), std::nullopt) << text;
    EXPECT_EQ(parse_double("1e999"), std::nullopt);
    EXPECT_EQ(parse_double("1e-999"), std::nullopt);
    EXPECT_EQ(parse_double("1\0"sv), std::nullopt);
}

}  // namespace
}  // namespace pabal
