#include "columns/numbers.h"

#include <gtest/gtest.h>

#include <bit>
#include <cmath>
#include <string>

#include "base/prng.h"

namespace pabal::columns {
namespace {

std::string real_as_text(double value) {
    char text[max_number_bytes];
    return {text, write_real(text, value)};
}

std::string scaled_as_text(std::string_view text, int decimals) {
    const auto scaled = parse_scaled(text, decimals);
    return !scaled ? "none" : (scaled->is_exact ? "" : "~") + std::to_string(scaled->value);
}

TEST(Numbers, ParsersTakeWholeTextsOnly) {
    EXPECT_EQ(parse_integer("+12"), 12);
    EXPECT_EQ(parse_integer("-9223372036854775808"), INT64_MIN);
    EXPECT_EQ(parse_real("+1.5e3"), 1500);
    EXPECT_EQ(parse_real("-Infinity"), -INFINITY);
    for (const char* text : {"", "+", "+-1", " 1", "1 ", "1x", "0x10", "1e999"}) {
        EXPECT_EQ(parse_integer(text), std::nullopt) << text;
        EXPECT_EQ(parse_real(text), std::nullopt) << text;
        EXPECT_EQ(scaled_as_text(text, 0), "none") << text;
    }
    EXPECT_EQ(parse_integer("9223372036854775808"), std::nullopt);
}

TEST(Numbers, ScalingLosesNoDigit) {
    EXPECT_EQ(scaled_as_text("9007199254740993.0", 0), "9007199254740993");
    EXPECT_EQ(scaled_as_text("-9223372036854.775808", 6), "-9223372036854775808");
    EXPECT_EQ(scaled_as_text("9223372036854.775808", 6), "none");
    EXPECT_EQ(scaled_as_text("9223372036854775807.5", 0), "none");
    EXPECT_EQ(scaled_as_text("12", 3), "12000");
    EXPECT_EQ(scaled_as_text("1.5E2", 0), "150");
    EXPECT_EQ(scaled_as_text("1500e-3", 0), "~2");
    EXPECT_EQ(scaled_as_text("-1.49", 0), "~-1");
    EXPECT_EQ(scaled_as_text("5e-2", 0), "~0");
    EXPECT_EQ(scaled_as_text("0e2000000000", 0), "0");
    EXPECT_EQ(scaled_as_text("1.2.3", 0), "none");
}

TEST(Numbers, RealsAreWrittenAsPythonWritesThem) {
    for (const char* text : {"0.0", "-0.0", "3.0", "0.1", "-19.99", "0.0001", "1e-05", "1e+16",
                             "100000.0", "9999999999999998.0", "0.30000000000000004", "5e-324",
                             "-1.7976931348623157e+308", "NaN", "inf", "-inf"}) {
        EXPECT_EQ(real_as_text(parse_real(text).value()), text);
    }
}

TEST(Numbers, RealsReadBackExactly) {
    Prng random(1);
    for (int i = 0; i < 20'000; ++i) {
        const double any = std::bit_cast<double>(random.next());
        const double price = static_cast<double>(random.next() >> random.below(64)) / 100;
        for (const double value : {any, price, -price, std::nextafter(price, 0)}) {
            if (std::isnan(value)) continue;
            ASSERT_EQ(parse_real(real_as_text(value)), value);
        }
    }
}

}  // namespace
}  // namespace pabal::columns
