// A value of any type, as a view of its text, and what a `RecordFilter` computes from such values.
// A null operand gives null. An operand of the wrong type gives `incomparable`.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

#include "columns/arena.h"
#include "columns/json_cursor.h"

namespace pabal::columns {

struct DeclaredType;
class LocalZone;

struct JsonValue {
    // The kinds from `null` on have no content. Of two such operands, the later one is the result.
    enum Kind { boolean, number, text, list, object, null, incomparable, undecodable, encoded };

    static JsonValue of(bool truth) { return {boolean, truth ? "true" : "false"}; }
    static JsonValue of(std::int64_t integer, Arena* arena);

    bool is(bool truth) const { return kind == boolean && (content[0] == 't') == truth; }

    Kind kind = null;
    std::string_view content;            // A text without quotes and escapes; all others as JSON.
    const DeclaredType* type = nullptr;  // Null unless the value is a field; see declared_type.h.
};

// Reads the value at the cursor; `undecodable` if there is none.
JsonValue read_json_value(JsonCursor* cursor, Arena* arena);

// Calls visit(name, value) for the members of an object or the items of a list, which have no
// names. Returns false if the text is not valid.
template <class Visit>
bool for_each_part(std::string_view container, Arena* arena, Visit visit) {
    JsonCursor cursor(container);
    const char end = cursor.skip('{') ? '}' : ']';
    if (end == ']' && !cursor.skip('[')) return false;
    if (cursor.skip(end)) return cursor.finish();
    do {
        JsonString name;
        if (end == '}' && !cursor.read_name(&name)) return false;
        const JsonValue value = read_json_value(&cursor, arena);
        if (value.kind == JsonValue::undecodable) return false;
        visit(name.text(arena), value);
    } while (cursor.skip(','));
    return cursor.skip(end) && cursor.finish();
}

// Returns true for a number, and for a text that is one in JSON.
bool spells_number(const JsonValue& value);
// Returns true for two numbers of which one is NaN. They have no order, but that is no mistake.
bool has_nan(const JsonValue& left, const JsonValue& right);
// Compares two values with content. Beside a number or a boolean, a text that spells one is one.
std::partial_ordering order_of(JsonValue left, JsonValue right);
// Looks for a part of a text, an item of a list, or the name of a member.
JsonValue contains(JsonValue whole, JsonValue part, Arena* arena, LocalZone* zone);
// Applies + - * / or %. Integers and declared decimals stay exact, and are incomparable beyond 64
// bits and 38 digits.
JsonValue calculate(char operation, JsonValue left, JsonValue right, Arena* arena);

}  // namespace pabal::columns
