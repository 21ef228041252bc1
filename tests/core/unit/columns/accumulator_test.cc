#include "columns/accumulator.h"

#include <gtest/gtest.h>

#include <cmath>
#include <numeric>

#include "base/prng.h"
#include "base/shuffle.h"
#include "columns/append.h"
#include "tests/core/unit/columns/json_columns.h"

namespace pabal::columns::samples {
namespace {

constexpr std::string_view aggregate_names[] = {"len",           "count", "sum",
                                                "mean",          "min",   "max",
                                                "first",         "last",  "first_non_null",
                                                "last_non_null", "std",   "var",
                                                "any",           "all",   "approx_n_unique"};

// An accumulator with one group.
class OneGroup {
public:
    OneGroup(std::string_view function, const Type& type)
        : accumulator_(Accumulator::of(function, type).value()) {
        accumulator_->reset(1);
    }

    // The index of a row is its offset.
    OneGroup& add(const Column& column, const Rows& rows, std::int64_t weight = 1) {
        const Column values = take(column, rows);
        const Rows groups(rows.size(), 0);
        const std::vector<std::int64_t> zeros(rows.size()), offsets(rows.begin(), rows.end());
        const std::vector<std::int64_t> weights(weight == 1 ? 0 : rows.size(), weight);
        accumulator_->add({&values, groups, zeros, zeros, offsets, weights});
        return *this;
    }

    OneGroup& add(const Column& column) {
        Rows rows(column.size);
        std::iota(rows.begin(), rows.end(), 0);
        return add(column, rows);
    }

    OneGroup& merge(std::string_view partial) {
        accumulator_->merge(0, partial);
        return *this;
    }

    std::string saved() const {
        std::string partial;
        accumulator_->save(0, &partial);
        return partial;
    }

    std::string result() const {
        Arena arena;
        std::vector<RowError> errors;
        const Column column = accumulator_->finish(&arena, &errors);
        if (!errors.empty()) return "failed";
        EXPECT_EQ(column.kind, accumulator_->type().kind);
        const std::string array = printed(accumulator_->type(), column);
        return array.substr(1, array.size() - 2);
    }

private:
    std::unique_ptr<Accumulator> accumulator_;
};

// Returns the results of these functions, with spaces between them.
std::string aggregates(std::initializer_list<std::string_view> functions, const Type& type,
                       std::string_view rows) {
    std::string results;
    for (const std::string_view function : functions)
        results += (results.empty() ? "" : " ") +
                   OneGroup(function, type).add(parsed(type, rows)).result();
    return results;
}

TEST(Accumulator, NullsAndEmptyGroupsBehaveAsInPolars) {
    const auto all = [](const Type& type, std::string_view rows) {
        return aggregates({"len", "count", "approx_n_unique", "sum", "mean", "min", "max", "first",
                           "last", "var"},
                          type, rows);
    };
    EXPECT_EQ(all(integer, "[]"), "0 0 0 0 null null null null null null");
    EXPECT_EQ(all(real, "[null]"), "1 0 1 0.0 null null null null null null");
    EXPECT_EQ(all({}, "[null]"), "1 0 1 0 null null null null null null");
    EXPECT_EQ(all(real, "[2]"), "1 1 1 2.0 2.0 2.0 2.0 2.0 2.0 null");
    EXPECT_EQ(all(integer, "[null,4,-2,4]"), "4 3 3 6 2.0 -2 4 null 4 12.0");
    EXPECT_EQ(all(boolean, "[true,null,false]"), "3 2 3 1 0.5 false true true false 0.5");
    EXPECT_EQ(all(real, "[NaN,-1,-2,null]"), "4 3 4 NaN NaN -2.0 -1.0 NaN null NaN");
    EXPECT_EQ(aggregates({"min", "max", "approx_n_unique"}, real, "[NaN,NaN]"), "NaN NaN 1");
    EXPECT_EQ(aggregates({"approx_n_unique"}, real, "[0.0,-0.0]"), "1");
    EXPECT_EQ(aggregates({"sum", "mean", "std"}, real, "[1,-Infinity]"), "-Infinity -Infinity NaN");
    EXPECT_EQ(aggregates({"sum"}, real, "[Infinity,-Infinity]"), "NaN");
    EXPECT_EQ(aggregates({"any", "all"}, boolean, "[null]"), "false true");
    EXPECT_EQ(aggregates({"any", "all"}, boolean, "[true,false]"), "true false");
    EXPECT_EQ(aggregates({"first_non_null", "last_non_null"}, integer, "[null,1,2,null]"), "1 2");
}

TEST(Accumulator, TakesTimesAndTexts) {
    EXPECT_EQ(aggregates({"sum", "mean", "std", "max"}, duration, "[1,3,5]"), "9.0 3.0 2.0 5.0");
    EXPECT_EQ(aggregates({"mean"}, timestamp, R"(["2026-01-01","2026-01-02"])"),
              R"("2026-01-01T12:00:00Z")");
    EXPECT_EQ(aggregates({"min", "max"}, string, R"(["z","é",null,""])"), R"("" "é")");
    EXPECT_EQ(aggregates({"last", "approx_n_unique"}, list_of(integer), "[[1],[],[1]]"), "[1] 2");
}

TEST(Accumulator, SaysWhichTypesItTakes) {
    const auto error = [](std::string_view function, const Type& type) {
        return Accumulator::of(function, type).error().message;
    };
    EXPECT_EQ(error("sum", string), "sum() takes int, Decimal, float, bool or timedelta, not str");
    EXPECT_EQ(error("mean", any),
              "mean() takes int, Decimal, float, bool, date, time, datetime or timedelta, not Any");
    EXPECT_EQ(error("var", duration), "var() takes int, Decimal, float or bool, not timedelta");
    EXPECT_EQ(error("all", integer), "all() takes bool, not int");
    EXPECT_EQ(error("min", list_of(real)),
              "min() takes numbers, bool, dates, times, timedelta, str or bytes, not list[float]");
    EXPECT_TRUE(error("median", real).starts_with("no aggregate 'median': expected len, count, "));
}

TEST(Accumulator, SumsAreExact) {
    EXPECT_EQ(aggregates({"sum"}, real, "[1e308,1e308,5e-324,-1e308,-1e308]"), "5e-324");
    EXPECT_EQ(aggregates({"sum"}, real, "[0.1,0.1,0.1,0.1,0.1,0.1,0.1,0.1,0.1,0.1]"), "1.0");
    EXPECT_EQ(aggregates({"sum"}, real, "[9007199254740992,1]"), "9007199254740992.0");
    EXPECT_EQ(aggregates({"sum"}, real, "[9007199254740992,1,1e-300]"), "9007199254740994.0");
    EXPECT_EQ(aggregates({"sum", "mean"}, real, "[1e308,1e308]"), "Infinity 1e+308");
    EXPECT_EQ(aggregates({"var", "std"}, real, "[-1e300,0,1e300]"), "Infinity 1e+300");
    EXPECT_EQ(aggregates({"var"}, real, "[0.1,0.1,0.1]"), "0.0");
    const std::string large = "9223372036854775807,9223372036854775805";
    EXPECT_EQ(aggregates({"sum", "mean", "var"}, integer, "[" + large + "]"),
              "failed 9.223372036854776e+18 2.0");
    EXPECT_EQ(aggregates({"sum"}, integer, "[" + large + ",-9223372036854775808]"),
              "9223372036854775804");
}

TEST(Accumulator, TheSumOfTwoRealsIsThatOfTheProcessor) {
    Prng random(1);
    for (int i = 0; i < 2000; ++i) {
        Column pair = nulls(real, 0), sum = nulls(real, 0);
        const auto exponent = random.between(-1140, 900);
        for (int k = 0; k < 2; ++k) {
            const auto digits = static_cast<double>(static_cast<std::int64_t>(random.next()));
            append_real(std::ldexp(digits, static_cast<int>(exponent + random.between(0, 60))),
                        &pair);
        }
        append_real(pair.reals[0] + pair.reals[1], &sum);
        ASSERT_EQ("[" + OneGroup("sum", real).add(pair).result() + "]", printed(real, sum));
    }
}

// Returns the samples of all types, and reals of very different magnitudes.
std::vector<std::pair<Type, Column>> columns_to_aggregate(Prng* random) {
    std::vector<std::pair<Type, Column>> columns;
    for (const auto& [type, rows] : of_each_type)
        columns.emplace_back(type, take(parsed(type, rows), Rows{1, 0, 0, 2, 1, 0, 2, 0}));
    columns.emplace_back(decimal, parsed(decimal, R"(["NaN",9.5,9.50,"-Infinity",-1,0.125])"));
    columns.emplace_back(real, parsed(real, "[NaN,0.0,-0.0,Infinity,1]"));
    Column& reals = columns.emplace_back(real, nulls(real, 0)).second;
    for (int i = 0; i < 100; ++i) {
        append_real(std::ldexp(static_cast<double>(random->between(-999, 999)) / 7,
                               static_cast<int>(random->between(-200, 200))),
                    &reals);
    }
    return columns;
}

TEST(Accumulator, NeitherOrderNorCutsChangeTheResultOrItsStoredForm) {
    Prng random(1);
    for (const auto& [type, column] : columns_to_aggregate(&random)) {
        for (const std::string_view function : aggregate_names) {
            if (!Accumulator::of(function, type)) continue;
            SCOPED_TRACE(std::string(function) + " of " + text(type));
            OneGroup whole(function, type), merged(function, type);
            whole.add(column);
            std::vector<Rows> parts(5);
            for (std::uint32_t row = 0; row < column.size; ++row)
                parts[random.below(4)].push_back(row);
            shuffle(parts, random);
            for (Rows& rows : parts) {
                shuffle(rows, random);
                merged.merge(OneGroup(function, type).add(column, rows).saved());
            }
            EXPECT_EQ(merged.result(), whole.result());
            EXPECT_EQ(hex(merged.saved()), hex(whole.saved()));
            // These two end with the place of the row among those of its record, of any length.
            if (function.starts_with("first") || function.starts_with("last")) continue;
            EXPECT_EQ(hex(merged.merge(whole.saved() + '\x80').saved()), hex(whole.saved()));
        }
    }
}

TEST(Accumulator, RowsThatAreTakenBackLeaveNoTrace) {
    Prng random(1);
    for (const std::string_view function :
         {"len", "count", "sum", "mean", "std", "var", "any", "all"}) {
        for (const auto& [type, column] : columns_to_aggregate(&random)) {
            const auto accumulator = Accumulator::of(function, type);
            if (!accumulator) continue;
            ASSERT_TRUE((*accumulator)->can_subtract());
            OneGroup group(function, type), rest(function, type);
            group.add(column, {0, 1, 2, 3, 4});
            group.merge(OneGroup(function, type).add(column, {0, 3}, -1).saved());
            rest.add(column, {1, 2, 4});
            EXPECT_EQ(group.result(), rest.result()) << function << " of " << text(type);
            EXPECT_EQ(hex(group.saved()), hex(rest.saved()));
        }
    }
    EXPECT_FALSE(Accumulator::of("max", real).value()->can_subtract());
}

TEST(Accumulator, FirstAndLastOrderByTimestampPartitionOffsetAndValue) {
    const Column values = parsed(integer, "[1,2,3,4,5,6,7,8,9]");
    const Rows groups{0, 0, 1, 1, 2, 2, 3, 3, no_row};
    const std::vector<std::int64_t> timestamps{2, 1, 0, 0, 0, 0, 0, 0, 9},
        partitions{0, 1, 2, 1, 0, 0, 0, 0, 9}, offsets{0, 1, 0, 1, 2, 1, 0, 0, 9};
    for (const auto& [function, expected] :
         {std::pair{"first", "[2,4,6,7,null]"}, {"last", "[1,3,5,8,null]"}}) {
        const auto accumulator = Accumulator::of(function, integer).value();
        Arena arena;
        std::vector<RowError> errors;
        accumulator->reset(5);
        accumulator->add({&values, groups, timestamps, partitions, offsets});
        EXPECT_EQ(printed(integer, accumulator->finish(&arena, &errors)), expected);
        accumulator->reset(1);
        EXPECT_EQ(printed(integer, accumulator->finish(&arena, &errors)), "[null]");
    }
}

// State that earlier releases have stored holds these bytes.
TEST(Accumulator, TheStoredFormsDoNotChange) {
    const auto saved = [](std::string_view function, const Type& type, std::string_view rows) {
        return hex(OneGroup(function, type).add(parsed(type, rows)).saved());
    };
    EXPECT_EQ(saved("count", integer, "[1,null,2]"), "04");
    EXPECT_EQ(saved("all", boolean, "[false,true,true]"), "02");
    EXPECT_EQ(saved("sum", integer, "[1,-4]"), "040500");
    EXPECT_EQ(saved("mean", real, "[-1.5,NaN]"),
              "02020000"
              "03"
              "018000000000000000"
              "000000000000000001"
              "00");
    EXPECT_EQ(saved("var", integer, "[3]"),
              "02000000"
              "02000000000000000003"
              "02000000000000000009");
    EXPECT_EQ(saved("min", integer, "[3,-2]"), "03");
    EXPECT_EQ(saved("max", real, "[2]"), "80808080808080808001");
    EXPECT_EQ(saved("max", string, R"(["a","b"])"), "0162");
    EXPECT_EQ(saved("last", integer, "[1,2]"), "000002020104");
    EXPECT_EQ(saved("first", integer, "[]"), "");
    EXPECT_EQ(saved("sum", decimal, R"([0.05,-1,"NaN"])"),
              "020000"
              "0002010000"
              "02020a0000");
}

TEST(Accumulator, ContinuesDecimalsAndDatesThatWereStoredAsTexts) {
    const auto continued = [](std::string_view function, const Type& type,
                              std::string_view old_rows, std::string_view rows) {
        const std::string stored = OneGroup(function, string).add(parsed(string, old_rows)).saved();
        return OneGroup(function, type).merge(stored).add(parsed(type, rows)).result();
    };
    EXPECT_EQ(continued("max", decimal, R"(["1E+3"])", "[999.5]"), R"("1000")");
    EXPECT_EQ(continued("last", decimal, R"(["7.25"])", "[]"), R"("7.25")");
    EXPECT_EQ(continued("max", date, R"(["2026-01-31"])", R"(["2025-12-31"])"), R"("2026-01-31")");
    EXPECT_EQ(continued("min", time_of_day, R"(["09:30"])", R"(["10:00"])"), R"("09:30:00")");
}

TEST(Accumulator, TakesDecimals) {
    EXPECT_EQ(aggregates({"sum", "mean", "min", "max", "var"}, money, "[9.5,100,null,-9.5]"),
              R"("100" "33.3333333333333333" "-9.5" "100" 3423.5833333333335)");
    EXPECT_EQ(aggregates({"sum", "mean"}, decimal, "[null]"), R"("0" null)");
    EXPECT_EQ(aggregates({"sum", "max"}, decimal, R"([1,"Infinity"])"), R"("Infinity" "Infinity")");
    EXPECT_EQ(aggregates({"sum", "min"}, decimal, R"(["-Infinity","Infinity"])"),
              R"("NaN" "-Infinity")");
    EXPECT_EQ(name_of(Accumulator::of("sum", money).value()->type()), "decimal(38,2)");
    EXPECT_EQ(Accumulator::of("max", in_berlin).value()->type(), in_berlin);
}

TEST(Accumulator, NamesTheRowsThatItCannotTake) {
    const auto failed_row = [](const Type& type, std::string_view rows) {
        std::vector<RowError> errors;
        Accumulator::of("mean", type).value()->check(parsed(type, rows), &errors);
        return errors.size() == 1 ? errors[0].row : no_row;
    };
    EXPECT_EQ(failed_row(decimal, R"([null,"NaN",1e38,1e37])"), 2);
    EXPECT_EQ(failed_row(date, R"([null,"infinity","2026-01-31"])"), 1);
}

}  // namespace
}  // namespace pabal::columns::samples
