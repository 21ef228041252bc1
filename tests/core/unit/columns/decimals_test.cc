// tests/python/streams/exact_types_test.py compares the arithmetic with Python's.

#include "columns/decimals.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

namespace pabal::columns {
namespace {

std::string fitted(std::string_view digits, std::string_view type) {
    Arena arena;
    return std::string(fit_decimal(digits, *type_named(type), &arena).value_or("refused"));
}

TEST(Decimals, AColumnKeepsPlainDigits) {
    for (const auto& [given, kept] : {std::pair{"-12.50", "-12.50"},
                                      {"1E+3", "1000"},
                                      {"15e-4", "0.0015"},
                                      {"+007.10", "7.10"},
                                      {"-0.00", "0.00"},
                                      {".5", "0.5"},
                                      {"5.", "5"},
                                      {"NaN", "NaN"}}) {
        EXPECT_EQ(fitted(given, "decimal"), kept);
    }
    for (const char* given : {"", "-", ".", "1.2.3", "1e", "1e1001", " 1", "nan", "--1"}) {
        EXPECT_EQ(fitted(given, "decimal"), "refused") << given;
        EXPECT_FALSE(parse_decimal(given)) << given;
    }
}

TEST(Decimals, AScaleAddsAndDropsOnlyZeros) {
    EXPECT_EQ(fitted("9.5", "decimal(4,2)"), "9.50");
    EXPECT_EQ(fitted("-99.9900", "decimal(4,2)"), "-99.99");
    EXPECT_EQ(fitted("0.25", "decimal(2,2)"), "0.25");
    EXPECT_EQ(fitted("9.501", "decimal(4,2)"), "refused");
    EXPECT_EQ(fitted("100", "decimal(4,2)"), "refused");
}

TEST(Decimals, UpTo38DigitsAreReadAndWritten) {
    const std::string nines(38, '9');
    for (const std::string& digits :
         {nines, "-0." + nines, std::string("-0.05"), std::string("0")}) {
        char buffer[max_decimal_bytes];
        EXPECT_EQ(std::string(buffer, write_decimal(buffer, parse_decimal(digits).value())),
                  digits);
    }
    EXPECT_FALSE(parse_decimal(nines + "9"));
    EXPECT_FALSE(parse_decimal("1e-39"));
}

TEST(Decimals, AreOrderedByValue) {
    const std::array ascending = {"-Infinity", "-1e50", "-10",  "-9.99", "-1e-60",   "0",
                                  "0.09",      "0.10",  "9.50", "1E+3",  "Infinity", "NaN"};
    for (std::size_t i = 0; i < ascending.size(); ++i) {
        for (std::size_t k = 0; k < ascending.size(); ++k)
            EXPECT_EQ(order_of_decimals(ascending[i], ascending[k]), (i > k) - (i < k));
    }
    EXPECT_EQ(order_of_decimals("9.50", "9.5"), 0);
    EXPECT_EQ(shortest_decimal("100.00"), "100");
    EXPECT_EQ(shortest_decimal("100"), "100");
}

}  // namespace
}  // namespace pabal::columns
