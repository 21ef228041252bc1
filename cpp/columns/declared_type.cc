#include "columns/declared_type.h"

#include <algorithm>

#include "columns/decimals.h"
#include "columns/number_order.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

// Nanoseconds, or the index of a category. Empty if a value is not of the type.
using TypedRank = std::optional<Int128>;

// Adds the seventh to ninth decimals of a time, which the parsers drop.
TypedRank with_nanoseconds(TypedRank microseconds, std::string_view text) {
    if (!microseconds) return std::nullopt;
    const std::size_t point = text.rfind('.');
    int rest = 0;
    if (point != std::string_view::npos && text.size() > point + 7) {
        text.remove_prefix(point + 1);
        text = text.substr(0, text.find_first_not_of("0123456789"));
        for (std::size_t at = 6; at < 9; ++at)
            rest = (rest * 10) + (at < text.size() ? text[at] - '0' : 0);
    }
    return (*microseconds * 1000) + rest;
}

// A year, a month or an hour stands for its beginning.
std::optional<std::int64_t> parse_period(std::string_view text) {
    constexpr std::string_view beginning = "0000-01-01T00:00";
    if (text.size() != 4 && text.size() != 7 && text.size() != 13) return std::nullopt;
    return parse_timestamp(std::string(text).append(beginning.substr(text.size())));
}

// A date or a timestamp. One without a zone has the rank that it would have in UTC.
struct Moment {
    TypedRank rank;
    bool has_zone = false;
};

Moment moment_in(std::string_view text) {
    const auto time = parse_timestamp(text);
    return {with_nanoseconds(time, text), time && has_offset(text)};
}

Moment moment_of(const JsonValue& value) {
    const std::string_view text = value.content;
    const bool is_declared = value.type != nullptr && value.type->kind == Kind::timestamp;
    const bool declares_zone = is_declared && !value.type->is_local;
    if (value.kind == JsonValue::number) {
        const auto microseconds = is_declared ? parse_scaled(text, 3) : std::nullopt;
        if (!microseconds) return {};
        return {Int128{microseconds->value} * 1000, declares_zone};
    }
    auto time = parse_timestamp(text);
    if (!time) time = parse_period(text);
    return {with_nanoseconds(time, text), is_declared ? declares_zone : has_offset(text)};
}

TypedRank typed_rank(const JsonValue& value, Kind kind) {
    const std::string_view text = value.content;
    if (kind == Kind::time) return with_nanoseconds(parse_time(text), text);
    if (!spells_number(value)) return with_nanoseconds(parse_duration(text), "");
    const auto nanoseconds = parse_scaled(text, 9);
    return nanoseconds ? TypedRank(nanoseconds->value) : std::nullopt;
}

std::partial_ordering order_of_ranks(TypedRank left, TypedRank right) {
    return left && right ? *left <=> *right : std::partial_ordering::unordered;
}

std::partial_ordering order_of_moments(Moment left, Moment right, LocalZone* zone) {
    constexpr std::int64_t second = 1'000'000'000;
    constexpr Int128 day = Int128{microseconds_per_day} * 1000;
    if (left.rank && right.rank && left.has_zone != right.has_zone) {
        // No zone changes the order of times that are a day apart, or that of "infinity".
        if (const Int128 gap = *left.rank - *right.rank; gap > -day && gap < day) {
            Int128& local = *(left.has_zone ? right : left).rank;
            const bool is_end = is_infinite(static_cast<std::int64_t>(local / 1000));
            const auto reading = static_cast<std::int64_t>(local / second);
            const auto offset = is_end ? std::optional<std::int64_t>(0) : zone->offset_of(reading);
            if (!offset) return std::partial_ordering::unordered;
            local -= Int128{*offset} * second;
        }
    }
    return order_of_ranks(left.rank, right.rank);
}

std::optional<std::partial_ordering> order_if_times(std::string_view left, std::string_view right,
                                                    LocalZone* zone) {
    if (left.size() < 5 || (left[2] != ':' && left[4] != '-')) return std::nullopt;
    if (left[2] == ':') {
        const TypedRank one = with_nanoseconds(parse_time(left), left);
        const TypedRank other = with_nanoseconds(parse_time(right), right);
        return one && other ? std::optional(order_of_ranks(one, other)) : std::nullopt;
    }
    const Moment one = moment_in(left), other = moment_in(right);
    if (!one.rank || !other.rank) return std::nullopt;
    return order_of_moments(one, other, zone);
}

// Returns the type that says more about how to compare, if either value has one.
const DeclaredType* deciding_type(const DeclaredType* left, const DeclaredType* right) {
    if (left == nullptr || right == nullptr) return left == nullptr ? right : left;
    if (right->kind == Kind::null) return left;
    const bool yields =
        left->kind == Kind::null || left->kind == Kind::text || right->kind == Kind::timestamp;
    return yields ? right : left;
}

// JSON may have the shortest digits of a 32-bit float, such as 0.1, or those that rows and frames
// show, 0.10000000149011612. As in Polars, a constant beside such a field has 32 bits too.
bool is_same_float32(const JsonValue& field, const JsonValue& other) {
    if (!is_float32(field)) return false;
    const auto own = parse_real(field.content);
    const auto given = parse_real(other.content);
    if (!own || !given) return false;
    return as_float32(*own) == (fits_float32(other) ? as_float32(*given) : *given);
}

}  // namespace

DeclaredType DeclaredType::of(const Field& field) {
    const Type& from = field.type;
    DeclaredType type{.name = field.name, .kind = from.kind, .is_local = from.form == Form::local};
    type.is_float32 = from.form == Form::float32;
    type.is_int16 = from.form == Form::int16;
    Arena arena;
    for (const std::string& choice : field.choices) {
        JsonCursor cursor(choice);
        type.categories.emplace_back(read_json_value(&cursor, &arena).content);
    }
    for (const Field& inner : from.fields) type.fields.push_back(of(inner));
    return type;
}

const DeclaredType* DeclaredType::float64() {
    static const DeclaredType type{.kind = Kind::real};
    return &type;
}

const DeclaredType* DeclaredType::find(std::string_view field_name) const {
    const auto found = std::ranges::find(fields, field_name, &DeclaredType::name);
    return found == fields.end() ? nullptr : &*found;
}

JsonValue typed_part(const JsonValue& whole, std::string_view name, JsonValue part) {
    static const DeclaredType undeclared;
    part.type = whole.type == nullptr ? nullptr : whole.type->find(name);
    if (part.type == nullptr) part.type = &undeclared;
    return part;
}

std::optional<std::partial_ordering> order_by_type(const JsonValue& left, const JsonValue& right,
                                                   LocalZone* zone) {
    if (left.kind == JsonValue::number && right.kind == JsonValue::number) {
        if (is_same_float32(left, right) || is_same_float32(right, left))
            return std::partial_ordering::equivalent;
        return order_of_numbers(left.content, right.content);
    }
    const DeclaredType* type = deciding_type(left.type, right.type);
    if (type == nullptr || std::max(left.kind, right.kind) != JsonValue::text) return std::nullopt;
    switch (type->kind) {
        case Kind::date:
        case Kind::timestamp: return order_of_moments(moment_of(left), moment_of(right), zone);
        case Kind::time:
        case Kind::duration:
            return order_of_ranks(typed_rank(left, type->kind), typed_rank(right, type->kind));
        case Kind::decimal:
            if (!spells_number(left) || !spells_number(right))
                return std::partial_ordering::unordered;
            return order_of_numbers(left.content, right.content);
        case Kind::text:
        case Kind::bytes: break;
        default: return order_if_times(left.content, right.content, zone);
    }
    if (left.kind != right.kind) return std::nullopt;
    if (type->categories.empty()) return left.content <=> right.content;
    const auto rank = [&](const JsonValue& value) {
        const auto found = std::ranges::find(type->categories, value.content);
        return found == type->categories.end() ? TypedRank() : found - type->categories.begin();
    };
    return order_of_ranks(rank(left), rank(right));
}

}  // namespace pabal::columns
