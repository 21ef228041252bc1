#include "columns/column.h"

#include <gtest/gtest.h>

#include "columns/append.h"
#include "tests/core/unit/columns/json_columns.h"

namespace pabal::columns::samples {
namespace {

TEST(Type, HasTheNameThatPythonGivesIt) {
    std::string names;
    for (const Sample& sample : of_each_type) names += text(sample.type) + "; ";
    EXPECT_EQ(names,
              "None; bool; int; Decimal; float; date; time; datetime; timedelta; str; bytes; Any; "
              "list[list[int]]; {n: int, tags: list[str]}; ");
}

TEST(Type, EqualityIgnoresWhatMattersOnlyForDecoding) {
    EXPECT_TRUE(structure_of({{"a", integer, true, "1"}}) == structure_of({{"a", integer}}));
    EXPECT_TRUE((Type{Kind::list, {{"item", real}}}) == list_of(real));
    EXPECT_FALSE(structure_of({{"a", integer}}) == structure_of({{"b", integer}}));
    EXPECT_FALSE(structure_of({{"a", integer}}) == structure_of({}));
    EXPECT_FALSE(list_of(integer) == list_of(real));
}

TEST(Schema, SuggestsTheNearestNameOrListsAll) {
    const Schema schema{{"\1key", bytes}, {"id", integer}, {"amount", real}};
    EXPECT_EQ(find_field(schema, "\1key", "orders").value(), 0u);
    EXPECT_EQ(find_field(schema, "amount", "orders").value(), 2u);
    EXPECT_EQ(find_field(schema, "amuont", "orders").error().message,
              "no column 'amuont' in orders; did you mean 'amount'?");
    EXPECT_EQ(find_field(schema, "key", "orders").error().message,
              "no column 'key' in orders; its columns are 'id', 'amount'");
}

TEST(Column, TakingRowsEqualsAppendingThem) {
    for (const auto& [type, rows] : of_each_type) {
        const Column column = parsed(type, rows);
        Column appended = nulls(type, 0);
        append_row(column, 2, &appended);
        append_null(&appended);
        for (const std::size_t row : {0, 1, 0}) append_row(column, row, &appended);
        EXPECT_EQ(printed(type, take(column, Rows{2, no_row, 0, 1, 0})), printed(type, appended));
        EXPECT_EQ(printed(type, take(column, Rows{0, 1, 2})), rows);
        EXPECT_EQ(printed(type, take(nulls(type, 0), Rows{no_row})), "[null]");
        EXPECT_EQ(printed(type, nulls(type, 2)), "[null,null]");
    }
}

TEST(Column, TakesTheLiteralNullAsAValueOfAnyType) {
    Column lists = parsed(list_of(string), R"([["a"]])");
    append_row(parsed(list_of({}), "[[null]]"), 0, &lists);
    append_row(nulls({}, 1), 0, &lists);
    EXPECT_EQ(printed(list_of(string), lists), R"([["a"],[null],null])");
}

TEST(Column, TruncatingRemovesTheItemsOfAnUnfinishedRow) {
    Column lists = parsed(list_of(integer), "[[1],null,[2]]");
    append_integer(3, &lists.children[0]);
    truncate(3, &lists);
    EXPECT_EQ(printed(list_of(integer), lists), "[[1],null,[2]]");
    truncate(1, &lists);
    EXPECT_EQ(printed(list_of(integer), lists), "[[1]]");
}

TEST(Frame, ConcatenatesTheColumnsThatAllFramesHave) {
    for (const auto& [type, rows] : of_each_type) {
        const ColumnPtr column = share(parsed(type, rows));
        const Frame whole{3, {column, column}};
        const Frame frames[] = {take(whole, Rows{}), take(whole, Rows{2}), {3, {column, nullptr}}};
        const Frame all = concatenate(frames);
        EXPECT_EQ(all.row_count, 4u);
        EXPECT_EQ(printed(type, *all.columns[0]), printed(type, take(*column, Rows{2, 0, 1, 2})));
        EXPECT_EQ(all.columns[1], nullptr);
    }
}

TEST(Frame, ConcatenatesColumnsWithAndWithoutNulls) {
    const Frame full{1, {share(parsed(integer, "[1]"))}};
    const Frame frames[] = {full, {1, {share(nulls(integer, 1))}}, full};
    EXPECT_EQ(printed(integer, *concatenate(frames).columns[0]), "[1,null,1]");
}

}  // namespace
}  // namespace pabal::columns::samples
