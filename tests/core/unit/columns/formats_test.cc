#include "columns/formats.h"

#include <gtest/gtest.h>

#include "base/prng.h"
#include "columns/numbers.h"
#include "tests/core/unit/columns/json_columns.h"

namespace pabal::columns::samples {
namespace {

using Texts = std::vector<std::string>;
using Views = std::vector<std::string_view>;

// Decodes and encodes the values. Returns for each its new form, or its error.
Texts recoded(const Schema& schema, const Views& values, Format format = Format::json,
              std::vector<bool> wanted = {}) {
    wanted.resize(schema.size(), true);
    Arena arena;
    std::vector<RowError> errors;
    const Frame frame = decode_values(format, schema, wanted, values, &arena, &errors);
    for (const ColumnPtr& column : frame.columns) {
        if (!column) continue;
        check_shape(*column);
        for (const RowError& error : errors) EXPECT_FALSE(column->is_valid(error.row));
    }
    Texts results;
    for (const std::string_view value : encode_values(format, schema, frame, &arena))
        results.emplace_back(value.data() ? value : "no value");
    for (const RowError& error : errors) results[error.row] = error.message;
    return results;
}

// Does the same for one member "a". Also checks that it fails alike if it is not wanted.
std::string recoded_member(const Type& type, std::string_view json) {
    const Schema schema{{"a", type}, {"b", integer}};
    const std::string record = R"({"a":)" + std::string(json) + "}";
    const std::string result = recoded(schema, {record})[0];
    const bool is_error = !result.starts_with('{');
    EXPECT_EQ(recoded(schema, {record}, Format::json, {false})[0],
              is_error ? result : R"({"b":null})");
    return is_error ? result : result.substr(5, result.rfind(R"(,"b")") - 5);
}

TEST(Json, EachTypeReadsBack) {
    for (const auto& [type, rows] : of_each_type)
        EXPECT_EQ(recoded_member(list_of(type), rows), rows);
}

TEST(Json, AcceptsWhatPeopleSend) {
    const std::tuple<Type, std::string_view, std::string_view> cases[] = {
        {real, "3", "3.0"},
        {real, "-0", "-0.0"},
        {real, "123456789012345678901234567890", "1.2345678901234568e+29"},
        {list_of(real), "[NaN, Infinity, -Infinity]", R"(["NaN","Infinity","-Infinity"])"},
        {integer, "3.0", "3"},
        {integer, "-1E+3", "-1000"},
        {string, R"("\u00e9\u20AC\ud83d\ude00\/")", R"("é€😀/")"},
        {string, R"("\ud83d\u0041\ude00")", "\"\uFFFDA\uFFFD\""},
        {string, R"("\b\f\n\r\t\\\u0000\u001f")", R"("\b\f\n\r\t\\\u0000\u001f")"},
        {timestamp, "1767261600000", R"("2026-01-01T10:00:00Z")"},
        {timestamp, "1767261600000.5", R"("2026-01-01T10:00:00.000500Z")"},
        {timestamp, R"("2026-01-01 11:00\u002b01:00")", R"("2026-01-01T10:00:00Z")"},
        {duration, "90", "90.0"},
        {duration, R"("PT1M")", "60.0"},
        {list_of(bytes), R"(["_-8","YQ","YQ==","YWJj"])", R"(["/+8=","YQ==","YQ==","YWJj"])"},
        {any, R"({ "N a\"N" : [NaN, -1, -Infinity] })", R"({"N a\"N":["NaN",-1,"-Infinity"]})"},
    };
    for (const auto& [type, json, expected] : cases)
        EXPECT_EQ(recoded_member(type, json), expected);
}

TEST(Json, RealsAreRoundedCorrectly) {
    Prng random(1);
    for (int i = 0; i < 5000; ++i) {
        std::string number = std::to_string((random.next() >> random.below(60)) + 10);
        number.insert(1 + random.below(number.size() - 1), ".");
        ASSERT_EQ(parsed(real, "[" + number + "]").reals[0], parse_real(number)) << number;
    }
}

TEST(Json, FindsEscapesAndMalformedBytesAtEachPosition) {
    for (std::size_t position = 0; position < 20; ++position) {
        const auto with = [&](std::string_view part) {
            return '"' + std::string(20, '#').insert(position, part) + '"';
        };
        for (const char* good : {"\\\"", "\\\\", "\\n", "é", "\x7f", " "})
            EXPECT_EQ(recoded_member(string, with(good)), with(good));
        for (const char* bad : {"\"", "\\", "\x1f", "\xff", "\xc3", "\xed\xa0\x80"})
            EXPECT_NE(recoded_member(string, with(bad)).find("invalid JSON"), std::string::npos);
    }
}

TEST(Json, MembersMayChangeTheirOrderAndRepeat) {
    const Schema schema{{"a", integer}, {"ab", list_of(string)}};
    const Views records{
        R"({"a":1,"ab":["x"]})",
        R"({"ab":["x"],"a":1})",
        R"({"ab":["x"],"other":{"a":[2,{}]},"a":1})",
        R"({"ab":["y","z"],"a":null,"ab":["x"],"a":1})",
        R"({"\u0061":1,"ab":null,"ab":["x"]})",
        "\xEF\xBB\xBF { \"a\" : 1 ,\r\n\t\"ab\" : [ \"x\" ] }\n",
        R"({"a":1,"ab":["x"]})",
    };
    EXPECT_EQ(recoded(schema, records), Texts(records.size(), std::string(records[0])));
}

TEST(Json, TextsWithoutEscapesAreNotCopied) {
    const std::string_view record = R"({"a":"tea"})";
    Arena arena;
    const Frame frame =
        decode_values(Format::json, {{"a", string}}, {true}, {{record}}, &arena, nullptr);
    EXPECT_EQ(frame.columns[0]->texts[0].data(), record.data() + 6);
}

TEST(Json, MissingMembersAreDefaultsOrNullsOrErrors) {
    const Schema schema{{"id", integer, true},
                        {"tags", list_of(string), true, R"(["new"])"},
                        {"note", string, false, R"("none")"},
                        {"at", timestamp}};
    const Views records{R"({"id":1})", "{}", R"({"id":null})", R"({"id":1,"note":null})"};
    const Texts errors{"field 'id': expected an integer, found no such member",
                       "field 'id': expected an integer, found null"};
    EXPECT_EQ(recoded(schema, records),
              (Texts{R"({"id":1,"tags":["new"],"note":"none","at":null})", errors[0], errors[1],
                     R"({"id":1,"tags":["new"],"note":null,"at":null})"}));
    EXPECT_EQ(recoded(schema, records, Format::json, {false, false, false}),
              (Texts{R"({"at":null})", errors[0], errors[1], R"({"at":null})"}));
    EXPECT_EQ(recoded(schema, records, Format::json, {false, false, false, false}),
              (Texts{"{}", errors[0], errors[1], "{}"}));
}

TEST(Json, AWrongTypeIsNamedWithItsField) {
    const std::tuple<Type, std::string_view, std::string_view> cases[] = {
        {Type{}, "1", "null, found 1"},
        {boolean, "1", "true or false, found 1"},
        {integer, R"("1")", R"(an integer, found "1")"},
        {integer, "1.5", "an integer, found 1.5"},
        {integer, "NaN", "an integer, found NaN"},
        {integer, "9223372036854775808",
         "an integer, found 9223372036854775808, which is out of range"},
        {real, "1e999", "a number, found 1e999, which is out of range"},
        {timestamp, R"("soon")",
         R"(an ISO 8601 timestamp or milliseconds since 1970, found "soon")"},
        {duration, "99999999999999",
         "seconds or an ISO 8601 duration, found 99999999999999, which is out of range"},
        {string, "[1,\n2]", "a string, found [1,\\x0a2]"},
        {bytes, R"("a b")", R"(a base64 string, found "a b")"},
        {list_of(integer), "{}", "an array, found {}"},
        {structure_of({}), R"("éééééééééééééééééééééééé")",
         R"(an object, found "éééééééééééééééééééé...)"},
    };
    for (const auto& [type, json, expected] : cases)
        EXPECT_EQ(recoded_member(type, json), "field 'a': expected " + std::string(expected));
}

TEST(Json, ABadRecordLeavesNothingInNestedColumns) {
    const Schema schema{{"items", list_of(structure_of({{"price", real, true}}))}};
    const std::string good = R"({"items":[{"price":1.0}]})";
    const Views records{good, R"({"items":[{"price":2},{"price":true}]})", good};
    EXPECT_EQ(recoded(schema, records),
              (Texts{good, "field 'items[1].price': expected a number, found true", good}));
    Arena arena;
    std::vector<RowError> errors;
    decode_values(Format::json, schema, {true}, records, &arena, &errors);
    EXPECT_EQ(errors.at(0).field, "items[1].price");
}

TEST(Json, SyntaxErrorsSayWhereTheyAre) {
    const std::pair<std::string, std::string> cases[] = {
        {"", "0: expected a value, found the end"},
        {"hello", "0: expected a value, found 'hello'"},
        {"{} x", "3: expected the end, found 'x'"},
        {std::string("{}\0", 3), "2: expected the end, found '\\x00'"},
        {"{'x':1}", "1: expected a name in double quotes, found ''x':1}'"},
        {R"({"x":1,})", "7: expected a name in double quotes, found '}'"},
        {R"({"x" 1})", "5: expected ':', found '1}'"},
        {R"({"x":1)", "6: expected ',' or '}', found the end"},
        {R"({"x":[1})", "7: expected ',' or ']', found '}'"},
        {R"({"x":[1,]})", "8: expected a value, found ']}'"},
        {R"({"x":nul})", "5: expected a value, found 'nul}'"},
        {R"({"x":01})", "5: expected a number without leading zeros, found '01}'"},
        {R"({"x":1.})", "5: expected a number with digits after its point, found '1.}'"},
        {R"({"x":1e+})", "5: expected a number with digits in its exponent, found '1e+}'"},
        {R"({"x":"a)", "7: expected the closing '\"', found the end"},
        {R"({"x":"\u12"})", R"(6: expected an escape such as \n or \u00e9, found '\u12"}')"},
        {"{\"x\":\"\n\"}", "6: a control character in a string must be escaped"},
        {"{\"x\":\"\xff\"}", "5: the string is not valid UTF-8"},
        {R"({"x":)" + std::string(100'000, '['), "133: more than 128 levels of nesting"},
    };
    for (const auto& [record, expected] : cases)
        EXPECT_EQ(recoded({{"a", integer}}, {record})[0], "invalid JSON at byte " + expected);
}

TEST(Json, ARecordMustBeAnObject) {
    EXPECT_EQ(recoded({{"a", integer}}, {{}, "null", "[1]"}),
              (Texts{"expected an object, found a record without a value",
                     "expected an object, found null", "expected an object, found [1]"}));
}

TEST(Plain, KeepsTextsAndBytesAndWritesOtherTypesAsJson) {
    const Views values{"é", "", {}, "\xff"};
    EXPECT_EQ(recoded({{"value", bytes, true}}, values, Format::plain),
              (Texts{"é", "", "no value", "\xff"}));
    EXPECT_EQ(recoded({{"value", string, true}}, values, Format::plain),
              (Texts{"é", "", "no value", "field 'value': expected valid UTF-8, found '\uFFFD'"}));
    EXPECT_EQ(recoded({{"value", real, true}}, {" 1\n", {}, "[]"}, Format::plain),
              (Texts{"1.0", "no value", "field 'value': expected a number, found []"}));
}

TEST(Keys, EachTypeReadsBackAloneAndWithOthers) {
    for (const auto& [type, rows] : of_each_type) {
        for (const std::size_t count : {1, 2}) {
            const Schema schema(count, {"k", type, true});
            const Frame frame{3, std::vector(count, share(parsed(type, rows)))};
            Arena arena;
            const Column keys = encode_keys(schema, frame, &arena);
            EXPECT_EQ(keys.is_valid(1), count > 1);
            EXPECT_EQ(printed(type, *decode_keys(schema, keys, &arena).columns.back()), rows);
        }
    }
}

TEST(Keys, AreEqualExactlyIfTheirValuesAre) {
    Arena arena;
    const ColumnPtr reals = share(parsed(real, "[0.0,-0.0,NaN,Infinity,-Infinity]"));
    EXPECT_EQ(encode_keys({{"k", real}}, {5, {reals}}, &arena).texts,
              (Views{"0.0", "0.0", "NaN", "Infinity", "-Infinity"}));
    const ColumnPtr texts = share(column_of(Kind::text, Views{"a\"b", {}}));
    const Column single = encode_keys({{"k", string}}, {2, {texts}}, &arena);
    EXPECT_EQ(single.texts, (Views{"a\"b", ""}));
    EXPECT_TRUE(single.is_valid(1));
    const Frame pairs{2, {texts, share(parsed(integer, "[1,null]"))}};
    EXPECT_EQ(encode_keys({{"k", string}, {"n", integer}}, pairs, &arena).texts,
              (Views{R"(["a\"b",1])", R"(["",null])"}));
}

TEST(Keys, ThatCannotBeDecodedGiveNulls) {
    Arena arena;
    const Column keys = column_of(Kind::bytes, Views{"[1]", "[1,2,3]", "[1,true]", "1", "[1, 2]"});
    const Frame frame = decode_keys({{"a", integer}, {"b", integer}}, keys, &arena);
    EXPECT_EQ(printed(integer, *frame.columns[0]), "[null,null,null,null,1]");
}

}  // namespace
}  // namespace pabal::columns::samples
