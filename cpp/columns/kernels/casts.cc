// Conversions between types.

#include <charconv>
#include <cmath>
#include <utility>

#include "columns/append.h"
#include "columns/decimals.h"
#include "columns/json_reader.h"
#include "columns/kernels/call.h"
#include "columns/numbers.h"
#include "columns/time_zone.h"
#include "columns/timestamps.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

// Converts between kinds whose values are stored alike.
ColumnPtr relabel(Call& call) {
    if (call.argument(0).kind == call.term().type.kind) return call.arguments()[0];
    Column column = call.argument(0);
    column.kind = call.term().type.kind;
    return share(std::move(column));
}

ColumnPtr null_to_any(Call& call) {
    return share(nulls(call.term().type, 1));
}

ColumnPtr integer_to_boolean(Call& call) {
    const auto values = call.integers(0);
    return call.map([&](std::size_t row) { return values[row] != 0; });
}

ColumnPtr integer_to_real(Call& call) {
    call.fail_infinite_times();
    const auto values = call.integers(0);
    return call.map([&](std::size_t row) { return static_cast<double>(values[row]); });
}

ColumnPtr real_to_boolean(Call& call) {
    const auto values = call.reals(0);
    return call.map([&](std::size_t row) { return values[row] != 0; });
}

ColumnPtr real_to_integer(Call& call) {
    const auto values = call.reals(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        const double value = values[row];
        if (value >= -0x1p63 && value < 0x1p63) return static_cast<std::int64_t>(value);
        return call.fail(row, literal_text(value, Kind::real) + " is not an integer of 64 bits");
    });
}

ColumnPtr boolean_to_text(Call& call) {
    const auto values = call.integers(0);
    return call.map(
        [&](std::size_t row) -> std::string_view { return values[row] != 0 ? "true" : "false"; });
}

template <class T, class Write>
ColumnPtr write_as_text(Call& call, Operand<T> values, const Write& write) {
    char buffer[std::max(max_number_bytes, max_time_bytes)];
    return call.map(
        [&](std::size_t row) { return call.keep(row, {buffer, write(buffer, values[row])}); });
}

ColumnPtr integer_to_text(Call& call) {
    return write_as_text(call, call.integers(0), write_integer);
}

ColumnPtr real_to_text(Call& call) {
    return write_as_text(call, call.reals(0), write_real);
}

ColumnPtr time_to_text(Call& call) {
    return write_as_text(call, call.integers(0), TimeWriter(call.term().arguments[0].type));
}

// Takes booleans, numbers and texts. A real has the digits that Python prints.
ColumnPtr any_to_decimal(Call& call) {
    const Column& values = call.argument(0);
    const Type& type = call.term().type;
    char buffer[max_number_bytes];
    const auto digits_at = [&](std::size_t at) -> std::string_view {
        if (storage_of(values.kind) == Storage::texts) return values.texts[at];
        if (values.kind != Kind::real)
            return call.arena()->copy({buffer, write_integer(buffer, values.integers[at])});
        if (std::isinf(values.reals[at])) return values.reals[at] > 0 ? "Infinity" : "-Infinity";
        return call.arena()->copy({buffer, write_real(buffer, values.reals[at])});
    };
    return call.map([&](std::size_t row) -> std::string_view {
        const std::string_view digits = digits_at(position_in(values, row));
        if (const auto fitted = fit_decimal(digits, type, call.arena())) return *fitted;
        if (!fit_decimal(digits, {Kind::decimal}, call.arena()))
            return call.reject(row, "a decimal");
        const bool is_too_fine =
            narrowest_decimal_type(shortest_decimal(digits)).scale > type.scale;
        return call.fail(row, abbreviated(std::string(digits)) + " does not fit into " +
                                  name_of(type) + (is_too_fine ? "; round it first" : ""));
    });
}

ColumnPtr decimal_to_boolean(Call& call) {
    const auto values = call.texts(0);
    return call.map([&](std::size_t row) { return order_of_decimals(values[row], "0") != 0; });
}

ColumnPtr decimal_to_integer(Call& call) {
    const auto values = call.texts(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        const auto whole = parse_scaled(values[row], 0);
        if (!whole) return call.reject(row, "an integer of 64 bits");
        if (!whole->is_exact) return call.reject(row, "an integer; round it first");
        return whole->value;
    });
}

ColumnPtr narrow_integers(Call& call) {
    const auto values = call.integers(0);
    const std::int64_t most = call.term().type.form == Form::int16 ? INT16_MAX : INT32_MAX;
    return call.map([&](std::size_t row) -> std::int64_t {
        if (values[row] >= -most - 1 && values[row] <= most) return values[row];
        return call.fail(
            row, std::to_string(values[row]) + " does not fit into " + name_of(call.term().type));
    });
}

ColumnPtr narrow_reals(Call& call) {
    const auto values = call.reals(0);
    return call.map([&](std::size_t row) -> double {
        const auto narrow = static_cast<float>(values[row]);
        if (std::isfinite(narrow) || !std::isfinite(values[row])) return narrow;
        return call.fail(row, literal_text(values[row], Kind::real) + " does not fit into float32");
    });
}

// As in Polars, a date counts days, a time nanoseconds, and a timestamp microseconds.
ColumnPtr time_to_integer(Call& call) {
    call.fail_infinite_times();
    const auto values = call.integers(0);
    const std::int64_t factor = call.argument(0).kind == Kind::time ? 1000 : 1;
    return call.map([&](std::size_t row) { return values[row] * factor; });
}

ColumnPtr integer_to_finite_time(Call& call) {
    const auto values = call.integers(0);
    return call.map([&](std::size_t row) { return call.finite_time(row, values[row]); });
}

ColumnPtr integer_to_time_of_day(Call& call) {
    const auto values = call.integers(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        const std::int64_t time = values[row] / 1000;
        if (values[row] >= 0 && time < microseconds_per_day && values[row] % 1000 == 0) return time;
        return call.fail(row, std::to_string(values[row]) +
                                  " nanoseconds are not a time of day in whole microseconds");
    });
}

// These three work in UTC, whatever the zone, as in Polars.
ColumnPtr date_to_timestamp(Call& call) {
    const auto days = call.integers(0);
    return call.map([&](std::size_t row) {
        if (is_infinite(days[row])) return days[row];
        return call.finite_time(row, __int128_t{days[row]} * microseconds_per_day);
    });
}

ColumnPtr timestamp_to_date(Call& call) {
    const auto times = call.integers(0);
    return call.map([&](std::size_t row) {
        return is_infinite(times[row]) ? times[row] : whole_units(times[row], microseconds_per_day);
    });
}

ColumnPtr timestamp_to_time_of_day(Call& call) {
    call.fail_infinite_times();
    const auto times = call.integers(0);
    return call.map(
        [&](std::size_t row) { return rest_of_unit(times[row], microseconds_per_day); });
}

template <class T, class Parse>
ColumnPtr parse_texts(Call& call, Parse parse, std::string_view expected) {
    const auto texts = call.texts(0);
    return call.map([&](std::size_t row) -> T {
        if (const std::optional<T> value = parse(texts[row])) return *value;
        return call.reject(row, expected);
    });
}

ColumnPtr text_to_boolean(Call& call) {
    const auto parse = [](std::string_view text) {
        return text == "true" || text == "false" ? std::optional(text == "true") : std::nullopt;
    };
    return parse_texts<bool>(call, parse, "\"true\" or \"false\"");
}

ColumnPtr text_to_integer(Call& call) {
    const auto base = static_cast<int>(call.term().option<std::int64_t>("base", 10));
    const auto parse = [base](std::string_view text) -> std::optional<std::int64_t> {
        if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
        std::int64_t value = 0;
        const char* end = text.data() + text.size();
        const auto [rest, error] = std::from_chars(text.data(), end, value, base);
        return error == std::errc() && rest == end ? std::optional(value) : std::nullopt;
    };
    return parse_texts<std::int64_t>(call, parse, "an integer of 64 bits");
}

Status check_base(Term* term) {
    const auto base = term->option<std::int64_t>("base", 10);
    if (base < 2 || base > 36) return refusal("base must be between 2 and 36");
    return {};
}

ColumnPtr text_to_real(Call& call) {
    return parse_texts<double>(call, parse_real, "a number");
}

ColumnPtr text_to_timestamp(Call& call) {
    return parse_texts<std::int64_t>(call, parse_timestamp, "a time in ISO 8601");
}

ColumnPtr text_to_date(Call& call) {
    return parse_texts<std::int64_t>(call, parse_date, "a date in ISO 8601");
}

ColumnPtr text_to_time_of_day(Call& call) {
    return parse_texts<std::int64_t>(call, parse_time, "a time of day in ISO 8601");
}

ColumnPtr text_to_duration(Call& call) {
    return parse_texts<std::int64_t>(call, parse_duration, "a duration in ISO 8601");
}

ColumnPtr bytes_to_text(Call& call) {
    const auto values = call.texts(0);
    return call.map([&](std::size_t row) -> std::string_view {
        if (!wire::is_utf8(values[row])) return call.reject(row, "UTF-8");
        return values[row];
    });
}

// Decodes each value as a field of a record would be. As text, any value but a string is its JSON.
ColumnPtr json_to_any(Call& call) {
    const Schema schema = {{"", call.term().type}};
    Column result = nulls(schema[0].type, 0);
    JsonReader reader(JsonLayout::value, JsonReader::Nulls::allowed, schema, {&result},
                      call.arena());
    const auto values = call.texts(0);
    call.pass_nulls(0);
    for (std::uint32_t row = 0; row < call.size(); ++row) {
        if (!call.is_open(row)) {
            append_null(&result);
        } else if (result.kind == Kind::text && !values[row].starts_with('"')) {
            append_text(values[row], &result);
        } else if (!reader.read(values[row])) {
            call.fail(row, reader.error(row).message);
            truncate(row, &result);
            append_null(&result);
        }
    }
    return share(std::move(result));
}

Kernel conversion_between(Kind from, Kind to) {
    using enum Kind;
    struct Conversion {
        Kind from, to;
        Kernel kernel;
    };
    static constexpr Conversion table[] = {
        {boolean, integer, relabel},
        {boolean, decimal, any_to_decimal},
        {boolean, real, integer_to_real},
        {boolean, text, boolean_to_text},
        {integer, boolean, integer_to_boolean},
        {integer, decimal, any_to_decimal},
        {integer, real, integer_to_real},
        {integer, date, integer_to_finite_time},
        {integer, time, integer_to_time_of_day},
        {integer, timestamp, integer_to_finite_time},
        {integer, duration, relabel},
        {integer, text, integer_to_text},
        {decimal, boolean, decimal_to_boolean},
        {decimal, integer, decimal_to_integer},
        {decimal, decimal, any_to_decimal},
        {decimal, real, text_to_real},
        {decimal, text, relabel},
        {real, boolean, real_to_boolean},
        {real, integer, real_to_integer},
        {real, decimal, any_to_decimal},
        {real, timestamp, real_to_integer},
        {real, duration, real_to_integer},
        {real, text, real_to_text},
        {date, integer, time_to_integer},
        {date, real, integer_to_real},
        {date, timestamp, date_to_timestamp},
        {date, text, time_to_text},
        {time, integer, time_to_integer},
        {time, duration, relabel},
        {time, text, time_to_text},
        {timestamp, integer, time_to_integer},
        {timestamp, real, integer_to_real},
        {timestamp, date, timestamp_to_date},
        {timestamp, time, timestamp_to_time_of_day},
        {timestamp, text, time_to_text},
        {duration, integer, relabel},
        {duration, real, integer_to_real},
        {text, boolean, text_to_boolean},
        {text, integer, text_to_integer},
        {text, decimal, any_to_decimal},
        {text, real, text_to_real},
        {text, date, text_to_date},
        {text, time, text_to_time_of_day},
        {text, timestamp, text_to_timestamp},
        {text, duration, text_to_duration},
        {text, bytes, relabel},
        {bytes, text, bytes_to_text},
    };
    for (const Conversion& row : table) {
        if (row.from == from && row.to == to) return row.kernel;
    }
    if (from == to) return relabel;
    if (from == null) return null_to_any;
    return from == json ? json_to_any : nullptr;
}

// Sets the kernel that converts the only argument of a term to the term's type.
Status choose_conversion(Term* term) {
    Term& argument = term->arguments[0];
    const Type& to = term->type;
    term->kernel = conversion_between(argument.type.kind, to.kind);
    if (term->kernel != nullptr) return {};
    return refusal(text(argument.type) + " cannot be converted to " + text(to));
}

Status check_cast(Term* term) {
    const Type& type = term->written->type;
    const bool is_parsed = term->arguments[0].type.kind == Kind::json;
    if ((!is_ordered(type.kind) && !is_parsed) || type.form == Form::uuid)
        return refusal(text(term->arguments[0].type) + " cannot be converted to " + name_of(type));
    PABAL_TRY(TimeZone::named(type.zone));
    const bool is_narrow = type.form != Form::usual && type.form != Form::local;
    term->type = is_narrow ? Type{type.kind} : type;
    PABAL_TRY(choose_conversion(term));
    if (is_narrow)
        *term = wrapped(std::move(*term), type,
                        type.kind == Kind::real ? narrow_reals : narrow_integers);
    return {};
}

}  // namespace

Status convert(const Type& type, Term* term) {
    if (term->type == type) return {};
    *term = wrapped(std::move(*term), type, nullptr);
    return choose_conversion(term);
}

std::span<const Operation> cast_operations() {
    static constexpr Operation table[] = {
        {"cast", {any_kind}, any_kind, nullptr, check_cast},
        {"str.to_integer", {Kind::text}, Kind::integer, text_to_integer, check_base},
        {"str.to_date", {Kind::text}, Kind::date, text_to_date},
        {"str.to_time", {Kind::text}, Kind::time, text_to_time_of_day},
    };
    return table;
}

}  // namespace pabal::columns
