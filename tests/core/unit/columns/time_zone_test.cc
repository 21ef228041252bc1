#include "columns/time_zone.h"

#include <gtest/gtest.h>

#include "tests/core/unit/columns/json_columns.h"

namespace pabal::columns::samples {
namespace {

TEST(TimeZone, ValuesCarryTheirOffsetAndKeysAreInUtc) {
    const Schema schema{{"at", in_berlin}};
    const Column times = parsed(in_berlin, R"(["2026-07-01T10:00:00.5Z","infinity"])");
    JsonWriter values(JsonLayout::value, JsonWriter::Numbers::standard, schema, {&times});
    EXPECT_EQ(values.write(0), R"("2026-07-01T12:00:00.500+02:00")");
    EXPECT_EQ(values.write(1), R"("infinity")");
    EXPECT_EQ(printed(in_berlin, times), R"(["2026-07-01T10:00:00.500Z","infinity"])");
}

TEST(TimeZone, OnlyNamesInTheDatabaseAreKnown) {
    EXPECT_TRUE(TimeZone::named("Etc/GMT+5").ok());
    for (const char* name : {"Mars/Olympus", "Europe", "localtime", "Europe/../UTC", "+02:00"})
        EXPECT_FALSE(TimeZone::named(name).ok()) << name;
}

TEST(TimeZone, DatesAndTimesAreWrittenAsInIso8601) {
    EXPECT_EQ(printed(date, parsed(date, R"(["0044-03-15 BC","12026-01-31","-infinity"])")),
              R"(["-000043-03-15","+012026-01-31","-infinity"])");
    EXPECT_EQ(printed(time_of_day, parsed(time_of_day, R"(["09:30","23:59:59.25"])")),
              R"(["09:30:00","23:59:59.250000"])");
    for (const char* day : {"2026-02-29", "2026-1-31", "2026-01-31T00:00", "9999999-01-01"})
        EXPECT_FALSE(parse_date(day)) << day;
    for (const char* time : {"24:00:01", "12", "12:60", "12:00Z", "12:00 BC"})
        EXPECT_FALSE(parse_time(time)) << time;
}

}  // namespace
}  // namespace pabal::columns::samples
