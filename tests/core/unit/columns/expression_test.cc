// tests/python/streams/expressions_test.py compares the results with Polars. These tests run the
// kernels on extreme values, for the sanitizers, and check what only C++ can see.

#include "columns/expression.h"

#include <gmock/gmock.h>

#include "tests/core/unit/columns/json_columns.h"

namespace pabal::columns {
namespace {

using testing::HasSubstr;

Expression applied(std::string function, std::vector<Expression> arguments, Type type = {}) {
    return {std::move(function), std::move(arguments), {}, std::move(type)};
}

Expression constant(std::int64_t value, Kind kind = Kind::integer) {
    return {"lit", {}, value, {kind}};
}

Expression constant(std::string value) {
    return {"lit", {}, std::move(value), {Kind::text}};
}

class Expressions : public testing::Test {
protected:
    Expression add_column(const Type& type, std::string_view rows) {
        schema_.push_back({"c" + std::to_string(schema_.size()), type});
        frame_.columns.push_back(share(samples::parsed(type, rows)));
        frame_.row_count = frame_.columns.back()->size;
        return column_named(schema_.back().name);
    }

    // Returns the values as a JSON array, or the message of a refusal.
    std::string computed(const Expression& expression) {
        errors_.clear();
        const auto computation = Computation::of(expression, schema_, "rows");
        if (!computation) return computation.error().message;
        const ColumnPtr result = computation->evaluate(frame_, &arena_, &errors_);
        EXPECT_EQ(result->size, frame_.row_count) << text(expression);
        EXPECT_EQ(result->kind, computation->type().kind) << text(expression);
        for (const RowError& error : errors_) EXPECT_FALSE(result->is_valid(error.row));
        return samples::printed(computation->type(), *result);
    }

    std::vector<std::uint32_t> failed_rows() const {
        std::vector<std::uint32_t> rows;
        for (const RowError& error : errors_) rows.push_back(error.row);
        return rows;
    }

    Schema schema_;
    Frame frame_;
    Arena arena_;
    std::vector<RowError> errors_;
};

TEST_F(Expressions, EachFunctionRefusesOrComputesEachTypeOfArgument) {
    std::vector<Expression> operands = {constant(-1), constant("")};
    for (const auto& [type, rows] : samples::of_each_type)
        operands.push_back(add_column(type, rows));
    operands.push_back(add_column(samples::timestamp, "[null,null,null]"));
    frame_.columns.back() = share(column_of(Kind::timestamp, {INT64_MIN, -1, INT64_MAX}));
    operands.push_back(add_column(samples::in_berlin, "[null,null,null]"));
    frame_.columns.back() = share(column_of(Kind::timestamp, {INT64_MIN, 0, INT64_MAX - 1}));
    operands.push_back(add_column(samples::decimal, R"(["NaN","-Infinity",1e50])"));
    operands.push_back(add_column(samples::date, R"(["infinity",null,"-5000000-01-01"])"));
    operands.push_back(add_column(samples::list_of(samples::money), "[[1.5,null],null,[]]"));
    operands.push_back(add_column(samples::list_of(samples::string), R"([["ä",null],null,[]])"));

    const auto expect_some_result = [&](const char* function, const auto& argument_lists) {
        bool has_result = false;
        for (const std::vector<Expression>& arguments : argument_lists)
            has_result |= computed(applied(function, arguments)).starts_with('[');
        EXPECT_TRUE(has_result) << function;
    };
    std::vector<std::vector<Expression>> singles, pairs, triples;
    for (const Expression& a : operands) {
        singles.push_back({a});
        for (const Expression& b : operands) pairs.push_back({a, b});
        for (const Expression& b : operands) triples.push_back({a, b, b});
        for (const auto& target : samples::of_each_type)
            computed(applied("cast", {a}, target.type));
        for (const char* unit : {"ns", "d", "3w", "7y", "-99999999y", "%+", "Asia/Seoul"})
            pairs.push_back({a, constant(unit)});
        pairs.push_back({a, constant(7, Kind::duration)});
        pairs.push_back({a, constant(2)});
    }
    for (const char* function : {"negate",
                                 "abs",
                                 "floor",
                                 "log",
                                 "not",
                                 "is_null",
                                 "is_nan",
                                 "dt.year",
                                 "dt.hour",
                                 "dt.weekday",
                                 "dt.total_seconds",
                                 "str.to_lowercase",
                                 "str.to_uppercase",
                                 "str.len_chars",
                                 "str.strip_chars",
                                 "str.to_integer",
                                 "str.to_datetime",
                                 "list.len",
                                 "list.sum",
                                 "dt.week",
                                 "dt.date",
                                 "dt.month_end",
                                 "dt.total_nanoseconds"}) {
        expect_some_result(function, singles);
    }
    for (const char* function : {"add",
                                 "subtract",
                                 "multiply",
                                 "divide",
                                 "floor_divide",
                                 "modulo",
                                 "pow",
                                 "less",
                                 "and",
                                 "is_in",
                                 "coalesce",
                                 "min_horizontal",
                                 "concat_str",
                                 "header",
                                 "dt.truncate",
                                 "dt.epoch",
                                 "dt.offset_by",
                                 "dt.combine",
                                 "dt.to_string",
                                 "dt.replace_time_zone",
                                 "from_epoch",
                                 "round",
                                 "str.split",
                                 "str.contains",
                                 "str.extract_all",
                                 "str.to_datetime",
                                 "list.get",
                                 "list.contains",
                                 "list.join"}) {
        expect_some_result(function, pairs);
    }
    for (const char* function : {"when", "clip", "str.slice", "str.replace_all"})
        expect_some_result(function, triples);
}

TEST_F(Expressions, AResultKeepsWhatItsOperandsSayAboutTheirType) {
    const auto column = [&](std::string_view name) { return add_column(*type_named(name), "[]"); };
    const auto type_of = [&](const char* function, std::vector<Expression> arguments) {
        return name_of(Computation::of(applied(function, arguments), schema_, "rows")->type());
    };
    const Expression price = column("decimal(8,2)"), small = column("int32");
    const Expression rate{"lit", {}, std::string("1.195"), samples::decimal};
    EXPECT_EQ(type_of("add", {price, rate}), "decimal(10,3)");
    EXPECT_EQ(type_of("multiply", {price, rate}), "decimal(12,5)");
    EXPECT_EQ(type_of("multiply", {price, small}), "decimal(18,2)");
    EXPECT_EQ(type_of("multiply", {price, column("decimal(38,2)")}), "decimal(38,4)");
    EXPECT_EQ(type_of("add", {price, column("decimal")}), "decimal");
    EXPECT_EQ(type_of("divide", {price, constant(3)}), "decimal");
    EXPECT_EQ(type_of("divide", {small, constant(3)}), "float64");
    EXPECT_EQ(type_of("round", {column("decimal"), constant(2)}), "decimal(38,2)");
    EXPECT_EQ(type_of("fill_null", {price, constant(0)}), "decimal(8,2)");
    EXPECT_EQ(type_of("fill_null", {price, constant("0")}), "decimal(8,2)");
    EXPECT_EQ(type_of("coalesce", {price, column("float32")}), "float64");
    EXPECT_EQ(type_of("coalesce", {small, small}), "int32");
    EXPECT_EQ(type_of("coalesce", {small, column("int64")}), "int64");
    EXPECT_EQ(type_of("add", {small, small}), "int64");
    EXPECT_EQ(type_of("add", {column("timestamp"), constant(1, Kind::duration)}), "timestamp");
    EXPECT_EQ(type_of("fill_null", {column("timestamp"), constant(1, Kind::timestamp)}),
              "timestamp");
    EXPECT_EQ(type_of("coalesce", {column("date[]"), column("timestamptz[]")}), "timestamptz[]");
}

TEST_F(Expressions, ALongDurationIsScaledToTheMicrosecond) {
    add_column(samples::integer, "[0]");
    const auto scaled = [&](const char* function, std::int64_t length, double factor) {
        const Expression real{"lit", {}, factor, samples::real};
        return computed(applied(function, {constant(length, Kind::duration), real}));
    };
    const auto lasting = [&](std::int64_t length) {
        return computed(constant(length, Kind::duration));
    };
    constexpr std::int64_t odd = (std::int64_t{1} << 60) + 3;
    EXPECT_EQ(scaled("multiply", odd, 1.5), lasting(odd + odd / 2));
    EXPECT_EQ(scaled("multiply", odd, -0.25), lasting(-odd / 4));
    EXPECT_EQ(scaled("multiply", 3, 0x1p60), lasting(3 * (odd - 3)));
    EXPECT_EQ(scaled("multiply", odd, 1e-300), lasting(0));
    EXPECT_EQ(scaled("divide", odd, 7), lasting(odd / 7));
    EXPECT_EQ(scaled("divide", odd, 0.25), lasting(odd * 4));
    EXPECT_EQ(scaled("divide", odd, 0x1p58), lasting(4));
    EXPECT_EQ(scaled("multiply", odd, 8), "[null]");
    EXPECT_EQ(scaled("divide", odd, 1e-300), "[null]");
}

TEST_F(Expressions, AnItemThatCannotBeWidenedFailsItsRow) {
    const Expression days = add_column(samples::list_of(samples::date),
                                       R"([[],["1970-01-02"],[null,"+5000000-01-01"]])");
    const Expression day = constant(microseconds_per_day, Kind::timestamp);
    EXPECT_EQ(computed(applied("list.contains", {days, day})), "[false,true,null]");
    EXPECT_THAT(failed_rows(), testing::ElementsAre(2));
}

TEST_F(Expressions, AFailedRowIsNullAndHasOneError) {
    const Expression a = add_column(samples::integer, "[1,9223372036854775807,2,null]");
    const Expression b = add_column(samples::string, R"(["x","y","3","4"])");
    const Expression sum =
        applied("add", {applied("add", {a, a}), applied("cast", {b}, samples::integer)});
    EXPECT_EQ(computed(applied("fill_null", {sum, constant(0)})), "[null,null,7,0]");
    EXPECT_THAT(failed_rows(), testing::ElementsAre(0, 1));
    EXPECT_EQ(errors_[0].field, "c1");
    EXPECT_EQ(errors_[1].field, "c0");
}

TEST_F(Expressions, AConstantFailsOnlyInTheRowsThatNeedIt) {
    const Expression condition = add_column(samples::boolean, "[false,true,null,true]");
    const Expression overflow = applied("negate", {constant(INT64_MIN)});
    EXPECT_EQ(computed(applied("when", {condition, overflow, constant(1)})), "[1,null,1,null]");
    EXPECT_THAT(failed_rows(), testing::ElementsAre(1, 3));
}

TEST_F(Expressions, AFrameMayHaveNoRows) {
    add_column(samples::integer, "[]");
    EXPECT_EQ(computed(applied("negate", {constant(INT64_MIN)})), "[]");
    EXPECT_THAT(errors_, testing::IsEmpty());
}

TEST_F(Expressions, AResultOutlivesItsComputation) {
    const Frame frame{.row_count = 2};
    const std::string long_text(100, 'x');
    const ColumnPtr result =
        Computation::of(constant(long_text), {}, "rows")->evaluate(frame, &arena_, &errors_);
    EXPECT_THAT(result->texts, testing::ElementsAre(long_text, long_text));
}

TEST_F(Expressions, ReadsListsEachColumnOnce) {
    const Expression a = add_column(samples::integer, "[1]");
    add_column(samples::integer, "[1]");
    const Expression c = add_column(samples::integer, "[1]");
    EXPECT_THAT(Computation::of(applied("coalesce", {c, a, c}), schema_, "rows")->reads(),
                testing::ElementsAre(0, 2));
}

TEST_F(Expressions, TruncatedHeadersAreNotFound) {
    const std::string_view headers = "\4\2k\4v1\2k\4v2";
    const Expression column = add_column(samples::bytes, "[null]");
    const Expression header =
        applied("cast", {applied("header", {column, constant("k")})}, samples::string);
    for (std::size_t size = 0; size <= headers.size(); ++size) {
        const std::vector<char> exact(headers.begin(), headers.begin() + size);
        frame_.columns[0] = share(column_of(Kind::bytes, {std::string_view(exact.data(), size)}));
        EXPECT_EQ(computed(header), size < 6 ? "[null]" : size < 11 ? R"(["v1"])" : R"(["v2"])");
    }
}

TEST_F(Expressions, DepthIsBounded) {
    Expression deep = add_column(samples::integer, "[1]");
    for (std::size_t depth = 1; depth < most_expression_depth; ++depth)
        deep = applied("abs", {deep});
    EXPECT_EQ(computed(deep), "[1]");
    EXPECT_THAT(computed(applied("abs", {deep})), HasSubstr("nested too deeply"));
}

TEST_F(Expressions, TheSizeOfAValueIsBounded) {
    const Expression texts =
        add_column(samples::string, R"(["a",")" + std::string(4097, 'a') + R"("])");
    const Expression grown =
        applied("str.replace_all", {texts, constant("a"), constant(std::string(4096, 'b'))});
    EXPECT_EQ(computed(applied("str.len_bytes", {grown})), "[4096,null]");
    ASSERT_EQ(errors_.size(), 1u);
    EXPECT_THAT(errors_[0].message, HasSubstr("...: the result is larger than 16 MiB"));
}

}  // namespace
}  // namespace pabal::columns
