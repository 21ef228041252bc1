// Conversions between types.

#include <charconv>
#include <utility>

#include "columns/append.h"
#include "columns/json_reader.h"
#include "columns/kernels/call.h"
#include "columns/numbers.h"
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

template <auto operand, auto write>
ColumnPtr write_as_text(Call& call) {
    const auto values = (call.*operand)(0);
    char buffer[std::max(max_number_bytes, max_time_bytes)];
    return call.map([&](std::size_t row) {
        return call.keep(row, {buffer, write(buffer, values[row])});
    });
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

// Sets the kernel that converts the only argument of a term to the term's type.
Status choose_conversion(Term* term) {
    using enum Kind;
    struct Conversion {
        Kind from, to;
        Kernel kernel;
    };
    static constexpr Conversion table[] = {
        {boolean, integer, relabel},
        {boolean, real, integer_to_real},
        {boolean, text, boolean_to_text},
        {integer, boolean, integer_to_boolean},
        {integer, real, integer_to_real},
        {integer, timestamp, relabel},
        {integer, duration, relabel},
        {integer, text, write_as_text<&Call::integers, write_integer>},
        {real, boolean, real_to_boolean},
        {real, integer, real_to_integer},
        {real, timestamp, real_to_integer},
        {real, duration, real_to_integer},
        {real, text, write_as_text<&Call::reals, write_real>},
        {timestamp, integer, relabel},
        {timestamp, real, integer_to_real},
        {timestamp, text, write_as_text<&Call::integers, write_timestamp>},
        {duration, integer, relabel},
        {duration, real, integer_to_real},
        {text, boolean, text_to_boolean},
        {text, integer, text_to_integer},
        {text, real, text_to_real},
        {text, timestamp, text_to_timestamp},
        {text, duration, text_to_duration},
        {text, bytes, relabel},
        {bytes, text, bytes_to_text},
    };
    const Type& type = term->arguments[0].type;
    const Kind to = term->type.kind;
    term->kernel = type.kind == to     ? relabel
                   : type.kind == null ? null_to_any
                   : type.kind == json ? json_to_any
                                       : nullptr;
    for (const Conversion& row : table) {
        if (row.from == type.kind && row.to == to) term->kernel = row.kernel;
    }
    if (term->kernel != nullptr && is_ordered(to)) return {};
    return refusal(columns::text(type) + " cannot be converted to " + columns::text(term->type));
}

Status check_cast(Term* term) {
    term->type = term->written->type;
    return choose_conversion(term);
}

}  // namespace

Status convert(Kind kind, Term* term) {
    if (term->type.kind == kind) return {};
    *term = wrapped(std::move(*term), Type{kind}, nullptr);
    return choose_conversion(term);
}

std::span<const Operation> cast_operations() {
    static constexpr Operation table[] = {
        {"cast", {any_kind}, any_kind, nullptr, check_cast},
        {"str.to_integer", {Kind::text}, Kind::integer, text_to_integer, check_base},
        {"str.to_datetime", {Kind::text}, Kind::timestamp, text_to_timestamp},
    };
    return table;
}

}  // namespace pabal::columns
