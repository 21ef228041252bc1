#include "columns/timestamps.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "base/prng.h"

namespace pabal::columns {
namespace {

std::string timestamp_as_text(std::int64_t timestamp) {
    char text[max_time_bytes];
    return {text, write_timestamp(text, timestamp)};
}

TEST(Timestamps, DatesAgreeWithTheStandardLibrary) {
    for (std::int64_t day = -900'000; day < 200'000; day += day < 0 ? 17 : 1) {
        const std::chrono::year_month_day expected{std::chrono::sys_days(std::chrono::days(day))};
        const Date date = date_of_day(day);
        ASSERT_TRUE(expected == std::chrono::year(date.year) / date.month / date.day) << day;
        ASSERT_EQ(days_since_1970(date), day);
    }
}

TEST(Timestamps, AcceptsTheUsualFormsOfIso8601) {
    constexpr std::int64_t ten = 1'767'261'600'000'000;
    for (const char* text :
         {"2026-01-01T10:00:00Z", "2026-01-01t10:00:00z", "2026-01-01 10:00:00", "2026-01-01T10:00",
          "2026-01-01T11:30:00+01:30", "2026-01-01T11:30+0130", "2025-12-31T23:00:00.000-11",
          "2026-01-01 11:00:00 +0100", "2026-01-01T09:59:60Z", "+002026-01-01T10:00Z"}) {
        EXPECT_EQ(parse_timestamp(text), ten) << text;
    }
    EXPECT_EQ(parse_timestamp("1970-01-02"), microseconds_per_day);
    EXPECT_EQ(parse_timestamp("2026-01-01T10:00:00,5Z"), ten + 500'000);
    EXPECT_EQ(parse_timestamp("2026-01-01T10:00:00.123456789Z"), ten + 123'456);
}

TEST(Timestamps, RejectsWhatIsNoTime) {
    for (const char* text : {"", "2026", "2026-1-1", "2026-02-29", "2100-02-29", "2026-13-01",
                             "2026-04-31", "2026-01-00", "2026-01-01T", "2026-01-01T24:00",
                             "2026-01-01T10:60", "2026-01-01T10:00:00.", "2026-01-01T10:00ZZ",
                             "2026-01-01T10:00+1", "2026-01-01T10:00 ", "+999999-01-01"}) {
        EXPECT_EQ(parse_timestamp(text), std::nullopt) << text;
    }
}

TEST(Timestamps, EachOneReadsBack) {
    EXPECT_EQ(timestamp_as_text(0), "1970-01-01T00:00:00Z");
    EXPECT_EQ(timestamp_as_text(-1000), "1969-12-31T23:59:59.999Z");
    EXPECT_EQ(timestamp_as_text(1), "1970-01-01T00:00:00.000001Z");
    EXPECT_EQ(timestamp_as_text(INT64_MAX - 1), "+294247-01-10T04:00:54.775806Z");
    EXPECT_EQ(timestamp_as_text(INT64_MAX), "infinity");
    EXPECT_EQ(parse_timestamp(timestamp_as_text(INT64_MIN)), INT64_MIN);
    Prng random(1);
    for (int i = 0; i < 20'000; ++i) {
        const std::int64_t timestamp = static_cast<std::int64_t>(random.next()) >> random.below(20);
        ASSERT_EQ(parse_timestamp(timestamp_as_text(timestamp)), timestamp);
    }
}

TEST(Durations, AcceptsIso8601AsPydanticAndJavaWriteIt) {
    EXPECT_EQ(parse_duration("PT1.5S"), 1'500'000);
    EXPECT_EQ(parse_duration("-PT1H30M"), -5'400'000'000);
    EXPECT_EQ(parse_duration("PT-1H-30M"), -5'400'000'000);
    EXPECT_EQ(parse_duration("P1Y1W2DT24H"), 375 * microseconds_per_day);
    for (const char* text : {"", "P", "PT", "P1DT", "P1M", "PT1", "PTS", "1S", "P999999999999D"})
        EXPECT_EQ(parse_duration(text), std::nullopt) << text;
}

}  // namespace
}  // namespace pabal::columns
