#include "columns/binary.h"

#include <gtest/gtest.h>

#include <numeric>

#include "tests/core/unit/columns/json_columns.h"

namespace pabal::columns::samples {
namespace {

using namespace std::string_view_literals;

std::string stored_value(const Column& column, std::size_t row = 0) {
    std::string stored;
    write_value(column, row, &stored);
    return stored;
}

std::string stored_column(const Column& column) {
    Rows rows(column.size);
    std::iota(rows.begin(), rows.end(), 0);
    std::string stored;
    write_column(column, rows, &stored);
    return stored;
}

// State that earlier releases have stored holds these bytes.
TEST(Binary, TheStoredFormsDoNotChange) {
    EXPECT_EQ(hex(stored_value(nulls(string, 1))), "00");
    EXPECT_EQ(hex(stored_value(parsed(boolean, "[true]"))), "0102");
    EXPECT_EQ(hex(stored_value(parsed(integer, "[-65]"))), "018101");
    EXPECT_EQ(hex(stored_value(parsed(timestamp, "[1]"))), "01d00f");
    EXPECT_EQ(hex(stored_value(parsed(real, "[1.5]"))), "013ff8000000000000");
    EXPECT_EQ(hex(stored_value(parsed(string, R"(["ab"])"))), "01026162");
    EXPECT_EQ(hex(stored_value(parsed(list_of(integer), "[[1,null]]"))), "0102010200");
    const Type pair = structure_of({{"a", integer}, {"b", any}});
    EXPECT_EQ(hex(stored_value(parsed(pair, R"([{"a":1,"b":2}])"))), "010102010132");
    EXPECT_EQ(hex(stored_column(parsed(integer, "[1000,1000,null,null,999]"))), "05d00f040301");
    EXPECT_EQ(hex(stored_column(parsed(string, R"(["a","a","a",""])"))), "0701610300");
}

TEST(Binary, ValuesReadBackAndFailIfCutOrExtended) {
    for (const auto& [type, rows] : of_each_type) {
        const Column column = parsed(type, rows);
        Column read = nulls(type, 0);
        Arena arena;
        for (std::size_t row = 0; row < column.size; ++row) {
            const std::string stored = stored_value(column, row);
            EXPECT_TRUE(read_value(arena.copy(stored), &read));
            for (std::size_t size = 0; size <= stored.size() + 1; ++size) {
                if (size == stored.size()) continue;
                Column failed = nulls(type, 0);
                EXPECT_FALSE(read_value((stored + '\0').substr(0, size), &failed));
                EXPECT_EQ(printed(type, failed), "[null]");
            }
        }
        EXPECT_EQ(printed(type, read), rows);
    }
}

TEST(Binary, ColumnsReadBackOnlyWithTheirNumberOfRows) {
    for (const auto& [type, rows] : of_each_type) {
        const Column column = parsed(type, rows);
        const Rows chosen{2, 2, 1, 1, 0, 0, 0, 2};
        std::string stored;
        write_column(column, chosen, &stored);
        Column read = nulls(type, 0);
        ASSERT_TRUE(read_column(stored, chosen.size(), &read));
        EXPECT_EQ(printed(type, read), printed(type, take(column, chosen)));
        for (const std::size_t count : {0, 5, 9}) EXPECT_FALSE(read_column(stored, count, &read));
        stored.pop_back();
        EXPECT_FALSE(read_column(stored, chosen.size(), &read));
    }
}

TEST(Binary, RejectsValuesThatTheTypeCannotHold) {
    const std::pair<Type, std::string_view> cases[] = {
        {Type{}, "\1"},
        {integer, "\2\0"sv},
        {boolean, "\1\4"},
        {string, "\1\1\xff"},
        {any, "\1\1{"},
        {bytes, "\1\xff\xff\xff\xff\x0f"},
        {list_of(real), "\1\xff\xff\xff\xff\xff\xff\x0f"},
    };
    for (const auto& [type, stored] : cases) {
        Column column = nulls(type, 0);
        EXPECT_FALSE(read_value(stored, &column)) << text(type);
    }
    Column lists = nulls(list_of(integer), 0);
    EXPECT_FALSE(read_column("\5\1\1\2", 2, &lists));
}

}  // namespace
}  // namespace pabal::columns::samples
