// Lets tests write types briefly, and columns as JSON arrays.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "columns/json_reader.h"
#include "columns/json_writer.h"

namespace pabal::columns::samples {

inline const Type boolean{Kind::boolean}, integer{Kind::integer}, real{Kind::real},
    timestamp{Kind::timestamp}, duration{Kind::duration}, string{Kind::text}, bytes{Kind::bytes},
    any{Kind::json}, decimal{Kind::decimal}, date{Kind::date}, time_of_day{Kind::time};
inline const Type money{.kind = Kind::decimal, .precision = 8, .scale = 2};
inline const Type in_berlin{.kind = Kind::timestamp, .zone = "Europe/Berlin"};

inline Type list_of(Type item) {
    return {Kind::list, {{.type = std::move(item)}}};
}

inline Type structure_of(Schema fields) {
    return {Kind::structure, std::move(fields)};
}

// Returns a column with the items of a JSON array.
inline Column parsed(const Type& type, std::string_view array) {
    static Arena arena;
    const Schema schema{{"rows", list_of(type)}};
    Column list = nulls(schema[0].type, 0);
    JsonReader reader(JsonLayout::value, JsonReader::Nulls::allowed, schema, {&list}, &arena);
    ASSERT(reader.read(arena.copy(array)), "the sample is an array of this type");
    return list.children[0];
}

// Checks that the vectors of a column agree with its size.
inline void check_shape(const Column& column) {
    ASSERT(column.valid.empty() || column.valid.size() == column.size, "a flag for each row");
    const std::size_t value_count =
        column.integers.size() + column.reals.size() + column.texts.size();
    if (column.kind == Kind::list) {
        ASSERT(column.offsets.size() == column.size + 1, "an offset for each row");
        ASSERT(column.offsets.back() == column.children[0].size, "each item is in a list");
    } else if (column.kind == Kind::structure) {
        for (const Column& child : column.children)
            ASSERT(child.size == column.size, "a field has a value for each row");
    } else if (column.kind != Kind::null) {
        ASSERT(value_count == column.size, "a value for each row");
    }
    for (const Column& child : column.children) check_shape(child);
}

// Reverses `parsed`.
inline std::string printed(const Type& type, const Column& column) {
    check_shape(column);
    JsonWriter writer(JsonLayout::value, JsonWriter::Numbers::distinct, {{"rows", type}},
                      {&column});
    std::string array = "[";
    for (std::size_t row = 0; row < column.size; ++row)
        array.append(row == 0 ? "" : ",").append(writer.write(row));
    return array + "]";
}

inline std::string hex(std::string_view data) {
    std::string digits;
    for (const unsigned char byte : data)
        digits += {"0123456789abcdef"[byte >> 4], "0123456789abcdef"[byte & 15]};
    return digits;
}

struct Sample {
    Type type;
    std::string_view rows;  // Three rows, of which the second is null.
};

inline const Sample of_each_type[] = {
    {Type{}, "[null,null,null]"},
    {boolean, "[true,null,false]"},
    {integer, "[-9223372036854775808,null,9223372036854775807]"},
    {decimal, R"(["99999999999999999999999999999999999999",null,"-0.000000000000000000001"])"},
    {real, "[0.1,null,-1e+300]"},
    {date, R"(["+5000000-12-31",null,"-000043-03-15"])"},
    {time_of_day, R"(["24:00:00",null,"00:00:00.000001"])"},
    {timestamp, R"(["2026-01-01T10:00:00Z",null,"1969-12-31T23:59:59.999999Z"])"},
    {duration, "[90.0,null,-0.000001]"},
    {string, R"(["Zoë \"Z\"",null,""])"},
    {bytes, R"(["/wA=",null,""])"},
    {any, R"([{"a":[1,"x"]},null,2.50])"},
    {list_of(list_of(integer)), "[[[1,null],null,[]],null,[[2]]]"},
    {structure_of({{"n", integer}, {"tags", list_of(string)}}),
     R"([{"n":1,"tags":["a","b"]},null,{"n":null,"tags":[]}])"},
};

}  // namespace pabal::columns::samples
