#include "streams/record_keys.h"

#include <fmt/format.h>

#include <algorithm>

#include "columns/json_cursor.h"
#include "columns/json_value.h"
#include "streams/keys.h"
#include "streams/rows.h"

namespace pabal::streams {
namespace {

using columns::Kind;

bool is_any_of(Kind kind, std::initializer_list<Kind> kinds) {
    return std::ranges::count(kinds, kind) > 0;
}

// Returns true if a value of `a` can be written as one of `b` is. A single text has no quotes, so
// it can spell a number, and a single decimal has none either.
bool can_spell(const columns::Type& a, const columns::Type& b, bool is_single) {
    // A single text has no quotes, but a string that is JSON has; a decimal loses its last zeros.
    if (a.form == columns::Form::untyped && is_single)
        return is_any_of(b.kind, {Kind::json, Kind::integer, Kind::real});
    if (a.kind == Kind::text && (b.kind == Kind::decimal || b.form == columns::Form::untyped))
        return false;
    if (is_any_of(a.kind, {Kind::null, Kind::json})) return true;
    if (a.kind == b.kind) {
        return (a.form == columns::Form::local) == (b.form == columns::Form::local);
    }
    if (!is_single) {
        return a.kind == Kind::text && is_any_of(b.kind, {Kind::date, Kind::time, Kind::timestamp});
    }
    if (a.kind == Kind::text) return a.form != columns::Form::uuid && b.kind != Kind::timestamp;
    return a.kind == Kind::bytes || (a.kind == Kind::decimal && b.kind == Kind::integer);
}

// The fields of a key. One object serves for many keys, to save allocations.
struct KeyFields {
    void read(std::string_view key, columns::Arena* arena) {
        names.clear();
        values.clear();
        const auto add = [&](std::string_view name, columns::JsonValue value) {
            names.push_back(name);
            values.push_back(value);
        };
        bracket = key.starts_with('{') || key.starts_with('[') ? key.front() : '\0';
        if (bracket != 0 && !columns::for_each_part(key, arena, add)) bracket = 0;
        if (bracket == 0) {
            names.assign(1, "");
            values.assign(1, {});
        }
        const std::size_t colon = bracket == '{' ? key.find("\":") : std::string_view::npos;
        has_spaces = colon != std::string_view::npos && key.substr(colon + 2).starts_with(' ');
    }

    char bracket = 0;  // Zero for a bare value.
    bool has_spaces = false;
    std::vector<std::string_view> names;
    std::vector<columns::JsonValue> values;
};

// Returns 0 for 7, 1 for 7.0 and 2 for 7.50; nothing for 7.5, which is how all writers spell it.
std::optional<std::size_t> padded_scale(std::string_view number) {
    const std::size_t point = number.find_first_of(".eE");
    if (point == std::string_view::npos) return 0;
    if (!number.ends_with('0') || number.find_first_of("eE") != std::string_view::npos) return {};
    return number.size() - point - 1;
}

bool is_value_spelled_alike(const columns::JsonValue& a, const columns::JsonValue& b) {
    if (!spells_number(a) || !spells_number(b)) return true;
    if (a.kind != b.kind) return false;
    if (a.kind == columns::JsonValue::text) return true;
    const auto first = padded_scale(a.content);
    const auto second = padded_scale(b.content);
    return !first || !second || first == second;
}

bool is_spelled_otherwise(const KeyFields& a, const KeyFields& b) {
    if (a.names.size() != b.names.size()) return false;
    if (a.bracket != b.bracket) return a.bracket == '{' || b.bracket == '{';
    if (a.names != b.names) return std::ranges::is_permutation(a.names, b.names);
    return a.has_spaces != b.has_spaces ||
           !std::ranges::equal(a.values, b.values, is_value_spelled_alike);
}

}  // namespace

// A key with further members must not pass, or different keys would become one.
bool is_object_of(const columns::Schema& schema, std::string_view key, columns::Arena* arena) {
    columns::JsonCursor cursor(key);
    if (!cursor.skip('{')) return false;
    for (std::size_t count = 0; count < schema.size(); ++count) {
        columns::JsonString name;
        if (count > 0 && !cursor.skip(',')) return false;
        if (!cursor.read_name(&name) || !cursor.skip_value()) return false;
        if (std::ranges::count(schema, name.text(arena), &columns::Field::name) == 0) return false;
    }
    return cursor.skip('}');
}

columns::Column read_keys(const columns::Schema& schema, KeyForm form, const columns::Column& keys,
                          columns::Arena* arena, std::vector<columns::RowError>* errors,
                          bool keeps_digits) {
    columns::Rows groups[2];  // Of objects, and of the others.
    for (std::uint32_t row = 0; row < keys.size; ++row) {
        if (!keys.is_valid(row)) continue;
        const std::string_view key = keys.texts[row];
        if (form != KeyForm::object || !key.starts_with('{')) {
            groups[1].push_back(row);
        } else if (is_object_of(schema, key, arena)) {
            groups[0].push_back(row);
        } else if (!columns::is_json(key) ||
                   storage_of(schema[0].type.kind) == columns::Storage::structure) {
            groups[1].push_back(row);
        } else {
            errors->push_back({row, "",
                               fmt::format("its key {} does not have the columns ({})",
                                           columns::excerpt_of(key), columns_text(schema))});
        }
    }
    std::vector<std::string_view> all(keys.size);
    for (const columns::Rows& rows : groups) {
        const columns::Column given = take(keys, rows);
        std::vector<columns::RowError> failed;
        const columns::Frame parts =
            &rows == &groups[0]
                ? decode_values(columns::Format::json, schema,
                                std::vector<bool>(schema.size(), true), given.texts, arena, &failed)
                : decode_keys(schema, given, arena, &failed);
        const columns::Column encoded = keys_of(schema, parts, keeps_digits, arena);
        for (std::size_t index = 0; index < rows.size(); ++index)
            all[rows[index]] = bytes_in(encoded, index);
        for (const columns::RowError& error : failed) {
            errors->push_back({rows[error.row], "",
                               fmt::format("its key {} is not ({}): {}",
                                           columns::excerpt_of(given.texts[error.row]),
                                           columns_text(schema), error.message)});
        }
    }
    return bytes_column(std::move(all));
}

columns::Column object_keys(const columns::Schema& schema, const columns::Column& keys,
                            columns::Arena* arena) {
    std::vector<std::string_view> objects =
        encode_values(columns::Format::json, schema, decode_keys(schema, keys, arena), arena);
    for (std::size_t row = 0; row < keys.size; ++row) {
        if (!keys.is_valid(row)) objects[row] = {};
    }
    return bytes_column(std::move(objects));
}

std::optional<std::size_t> find_other_spelling(std::span<const std::string_view> keys,
                                               std::string_view example) {
    if (example.empty()) return std::nullopt;
    columns::Arena arena;
    KeyFields usual;
    KeyFields fields;
    usual.read(example, &arena);
    for (std::size_t index = 0; index < keys.size(); ++index) {
        if (keys[index].empty() || (usual.bracket == 0 && !keys[index].starts_with('{'))) continue;
        fields.read(keys[index], &arena);
        if (is_spelled_otherwise(fields, usual)) return index;
    }
    return std::nullopt;
}

Status check_keys_can_match(const Shape& left, const Shape& right) {
    if (is_opaque(left.key) || is_opaque(right.key)) return {};
    const auto refusal = [&](std::string_view advice) {
        return Error{
            ErrorCode::invalid_request,
            fmt::format("cannot join {} on ({}) with {}, whose key is ({}){}", left.name,
                        columns_text(left.key), right.name, columns_text(right.key), advice)};
    };
    if (left.key.size() != right.key.size()) return refusal("");
    const auto name = &columns::Field::name;
    if (left.key_form != KeyForm::own && right.key_form != KeyForm::own &&
        !std::ranges::equal(left.key, right.key, {}, name, name) &&
        std::ranges::is_permutation(left.key, right.key, {}, name, name)) {
        return refusal(": give both the same order with key=");
    }
    for (std::size_t index = 0; index < left.key.size(); ++index) {
        const columns::Type &a = left.key[index].type, &b = right.key[index].type;
        if (can_spell(a, b, left.key.size() == 1) || can_spell(b, a, left.key.size() == 1))
            continue;
        return refusal(fmt::format(": keys of {} and {} are not comparable; cast one of them",
                                   text(a), text(b)));
    }
    return {};
}

}  // namespace pabal::streams
