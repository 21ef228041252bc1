#include "columns/json_value.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "columns/decimal_arithmetic.h"
#include "columns/declared_type.h"
#include "columns/number_order.h"
#include "columns/numbers.h"

namespace pabal::columns {

bool spells_number(const JsonValue& value) {
    if (value.kind != JsonValue::text) return value.kind == JsonValue::number;
    JsonCursor cursor(value.content);
    JsonNumber number;
    return cursor.read_number(&number) && number.text.size() == value.content.size();
}

bool has_nan(const JsonValue& left, const JsonValue& right) {
    return (left.content == "NaN" || right.content == "NaN") && spells_number(left) &&
           spells_number(right);
}

JsonValue JsonValue::of(std::int64_t integer, Arena* arena) {
    char* const digits = arena->allocate(max_number_bytes);
    return {number, {digits, write_integer(digits, integer)}};
}

JsonValue read_json_value(JsonCursor* cursor, Arena* arena) {
    using enum JsonValue::Kind;
    const char first = cursor->peek();
    const char* const start = cursor->position();
    if (JsonString string; first == '"') {
        if (!cursor->read_string(&string)) return {undecodable, {}};
        return {JsonValue::text, string.text(arena)};
    }
    if (!cursor->skip_value()) return {undecodable, {}};
    const JsonValue::Kind kind = first == '{'                   ? object
                                 : first == '['                 ? list
                                 : first == 'n'                 ? null
                                 : first == 't' || first == 'f' ? boolean
                                                                : number;
    return {kind, cursor->text_since(start)};
}

std::partial_ordering order_of(JsonValue left, JsonValue right) {
    constexpr auto unordered = std::partial_ordering::unordered;
    if (std::max(left.kind, right.kind) > JsonValue::text) return unordered;
    if (left.kind == JsonValue::number || right.kind == JsonValue::number) {
        if (!spells_number(left) || !spells_number(right)) return unordered;
        return order_of_numbers(left.content, right.content);
    }
    const std::string_view text = (left.kind == JsonValue::text ? left : right).content;
    if (left.kind != right.kind && text != "true" && text != "false") return unordered;
    return left.content <=> right.content;
}

JsonValue contains(JsonValue whole, JsonValue part, Arena* arena, LocalZone* zone) {
    if (part.kind > JsonValue::text) return {JsonValue::incomparable, {}};
    const std::string_view all = whole.content, sought = part.content;
    if (whole.kind <= JsonValue::text) {
        return JsonValue::of(sought.empty() ||
                             (sought.size() <= all.size() &&
                              memmem(all.data(), all.size(), sought.data(), sought.size())));
    }
    bool is_found = false, is_certain = true;
    for_each_part(all, arena, [&](std::string_view name, JsonValue item) {
        if (whole.kind == JsonValue::object) item = {JsonValue::text, name};
        if (item.kind == JsonValue::null) return;
        const std::partial_ordering order =
            order_by_type(typed_part(whole, "item", item), part, zone)
                .value_or(order_of(item, part));
        is_found |= order == 0;
        is_certain &= order != std::partial_ordering::unordered || has_nan(item, part);
    });
    if (!is_found && !is_certain) return {JsonValue::incomparable, {}};
    return JsonValue::of(is_found);
}

JsonValue calculate(char operation, JsonValue left, JsonValue right, Arena* arena) {
    constexpr JsonValue failure{JsonValue::incomparable, {}};
    if (!spells_number(left) || !spells_number(right)) return failure;
    if (has_nan(left, right)) return {JsonValue::number, "NaN"};
    for (const DeclaredType* type : {left.type, right.type}) {
        if (type == nullptr || type->kind != Kind::decimal) continue;
        const auto a = parse_decimal(left.content), b = parse_decimal(right.content);
        if (!a || !b) break;
        const auto result = operation == '+'   ? add_decimals(*a, *b)
                            : operation == '-' ? subtract_decimals(*a, *b)
                            : operation == '*' ? multiply_decimals(*a, *b)
                            : b->digits == 0   ? std::nullopt
                            : operation == '/' ? divide_decimals(*a, *b)
                                               : modulo_decimals(*a, *b);
        if (!result) return failure;
        char* const digits = arena->allocate(max_decimal_bytes);
        return {JsonValue::number, {digits, write_decimal(digits, *result)}, type};
    }
    const DeclaredType* type = is_float32(left) || right.type == nullptr ? left.type : right.type;
    const bool has_32_bits =
        type != nullptr && type->is_float32 && fits_float32(left) && fits_float32(right);
    if (type != nullptr && !has_32_bits) type = DeclaredType::float64();
    // A number outside the range of 32 bits stays as it is, since infinity would be a failure.
    const auto rounded = [&](double value) {
        return has_32_bits && std::isnormal(static_cast<float>(value)) ? as_float32(value) : value;
    };
    const auto is_whole = [](JsonValue one) { return one.content.find_first_of(".eENI") == ~0ul; };
    if (operation != '/' && !has_32_bits && is_whole(left) && is_whole(right)) {
        const auto a = parse_integer(left.content), b = parse_integer(right.content);
        if (!a || !b || (operation == '%' && *b == 0)) return failure;
        std::int64_t result = 0;
        if (operation == '%') {
            result = *b == -1 ? 0 : *a % *b;
            if (result != 0 && (result < 0) != (*b < 0)) result += *b;
        } else if (operation == '+'   ? __builtin_add_overflow(*a, *b, &result)
                   : operation == '-' ? __builtin_sub_overflow(*a, *b, &result)
                                      : __builtin_mul_overflow(*a, *b, &result)) {
            return failure;
        }
        return JsonValue::of(result, arena);
    }
    const double a = rounded(parse_real(left.content).value_or(NAN));
    const double b = rounded(parse_real(right.content).value_or(NAN));
    double result = operation == '+'   ? a + b
                    : operation == '-' ? a - b
                    : operation == '*' ? a * b
                    : operation == '/' ? a / b
                                       : std::fmod(a, b);
    if (operation == '%' && result != 0 && (result < 0) != (b < 0)) result += b;
    result = rounded(result);
    if (!std::isfinite(result)) return failure;
    char* const digits = arena->allocate(max_number_bytes);
    return {JsonValue::number, {digits, write_real(digits, result)}, type};
}

}  // namespace pabal::columns
