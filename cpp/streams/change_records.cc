#include "streams/change_records.h"

#include <algorithm>

#include "columns/headers.h"
#include "columns/json_cursor.h"
#include "columns/json_syntax.h"

namespace pabal::streams {
namespace {

constexpr std::string_view key_header = "pabal.key";

bool has_header(std::string_view headers, std::string_view name) {
    return columns::last_header(headers, name).data() != nullptr;
}

// Other producers have headers such as "columns" and "before" too.
bool describes_row(std::string_view headers) {
    if (columns::last_header(headers, "columns").starts_with("{\"")) return true;
    const auto is_present = [&](std::string_view name) {
        return name.starts_with("pabal.") && has_header(headers, name);
    };
    return std::ranges::any_of(layout_headers, is_present) || !unchanged_header(headers).empty();
}

void append_quoted(std::string_view text, std::string* out) {
    columns::spell_json_string(text, [&](auto part) { *out += part; });
}

std::string json_array(const std::vector<std::string>& names) {
    std::string all = "[";
    for (const std::string& name : names) {
        if (all.size() > 1) all += ',';
        append_quoted(name, &all);
    }
    return all + ']';
}

std::string json_types(const columns::Schema& schema) {
    std::string all = "{";
    for (const columns::Field& field : schema) {
        if (all.size() > 1) all += ',';
        append_quoted(field.name, &all);
        all += ':';
        append_quoted(name_of(field.type), &all);
    }
    return all + '}';
}

// Returns true if a reader cannot tell the type from the JSON of its values.
bool is_hidden_in_json(const columns::Type& type) {
    using columns::Kind;
    switch (type.kind) {
        case Kind::list:
        case Kind::structure:
            return std::ranges::any_of(type.fields, is_hidden_in_json, &columns::Field::type);
        case Kind::decimal:
        case Kind::date:
        case Kind::time:
        case Kind::timestamp:
        case Kind::duration:
        case Kind::bytes: return true;
        default: return type.form != columns::Form::usual;
    }
}

bool is_change(std::string_view headers) {
    const std::string_view name = columns::last_header(headers, "op");
    return name == "snapshot" || name == "insert" || name == "update" || name == "delete";
}

}  // namespace

bool is_resent(std::string_view headers) {
    if (columns::last_header(headers, "resent").empty()) return false;
    const std::string_view operation = columns::last_header(headers, "op");
    return operation == "snapshot" || operation == "delete";
}

std::string_view unchanged_header(std::string_view headers) {
    const std::string_view header = columns::last_header(headers, "unchanged");
    return header.starts_with('[') && is_change(headers) ? header : std::string_view();
}

std::optional<std::vector<std::size_t>> unchanged_columns(std::string_view header,
                                                          const columns::Schema& schema) {
    columns::Arena arena;
    columns::JsonCursor cursor(header);
    std::vector<std::size_t> indexes;
    if (!cursor.skip('[')) return std::nullopt;
    while (cursor.peek() == '"') {
        columns::JsonString name;
        if (!cursor.read_string(&name)) return std::nullopt;
        const auto field = std::ranges::find(schema, name.text(&arena), &columns::Field::name);
        if (field != schema.end())
            indexes.push_back(static_cast<std::size_t>(field - schema.begin()));
        if (!cursor.skip(',')) break;
    }
    if (!cursor.skip(']') || !cursor.finish()) return std::nullopt;
    return indexes;
}

bool looks_foreign(std::string_view bytes) {
    if (bytes.starts_with('\0')) return true;
    columns::JsonCursor cursor(bytes);
    if (!cursor.skip('{') || cursor.peek() != '"') return false;
    const auto has = [&](std::string_view name) { return bytes.find(name) != bytes.npos; };
    if (cursor.skip(R"("schema")") || cursor.skip(R"("payload")"))
        return has(R"("schema")") && has(R"("payload")");
    const bool begins_envelope = cursor.skip(R"("before")") || cursor.skip(R"("after")") ||
                                 cursor.skip(R"("op")") || cursor.skip(R"("source")") ||
                                 cursor.skip(R"("ts_ms")");
    return begins_envelope && has(R"("source")") && (has(R"("after")") || has(R"("before")"));
}

ResultHeaders::ResultHeaders(const Shape& shape, const Sink& sink) {
    if (sink.format == columns::Format::json) {
        if (sink.row_key) row_key_ = json_array(*sink.row_key);
        needs_columns_ = shape.is_table || std::ranges::any_of(shape.schema, is_hidden_in_json,
                                                               &columns::Field::type);
        columns_ = json_types(shape.schema);
        detailed_types_ = sink.detailed_types;
    }
    const auto is_column = [&](const columns::Field& field) {
        return find_field(shape.schema, field.name, "").ok();
    };
    const bool is_key_a_column = !shape.key.empty() && is_column(shape.key.front());
    if (shape.is_table && (is_key_a_column || !is_opaque(shape.key))) {
        std::vector<std::string> names;
        for (const columns::Field& field : shape.key) names.push_back(field.name);
        key_columns_ = json_array(names);
    }
    // The other headers lack the types of the key's own columns, and the names for a stream's
    // array.
    const bool needs_key = shape.is_table
                               ? !is_opaque(shape.key) && !std::ranges::all_of(shape.key, is_column)
                               : shape.key.size() > 1 && shape.key_form != KeyForm::object;
    if (needs_key && !sink.key_serializer) key_ = json_types(shape.key);
    keeps_key_ = !shape.is_table && !sink.key_serializer && key_.empty() &&
                 (shape.key.empty() || shape.key_form != KeyForm::own);
    own_ = encoded({}, false);
}

std::string_view ResultHeaders::of(std::string_view headers, columns::Arena* arena) const {
    if (headers.empty()) return own_;
    // A value that is not read as columns passes on whole, so its headers stay true.
    const bool is_described = !columns_.empty() && describes_row(headers);
    if (!is_described && own_.empty() && (keeps_key_ || !has_header(headers, key_header)))
        return headers;
    return arena->copy(encoded(headers, is_described));
}

std::string ResultHeaders::encoded(std::string_view headers, bool is_described) const {
    std::vector<columns::Header> added;
    if (needs_columns_ || is_described) {
        added.push_back({"columns", columns_});
        if (!detailed_types_.empty()) added.push_back({"pabal.types", detailed_types_});
    }
    if (!key_.empty()) added.push_back({key_header, key_});
    if (!key_columns_.empty()) added.push_back({"key_columns", key_columns_});
    if (!row_key_.empty()) added.push_back({"row_key", row_key_});
    std::vector<std::string_view> removed;
    removed.reserve(layout_headers.size() + 2);
    if (is_described) removed = {"unchanged", "before"};
    for (const std::string_view name : layout_headers) {
        const bool is_outdated = name == key_header  ? !keeps_key_
                                 : name == "row_key" ? !row_key_.empty()
                                                     : is_described;
        if (is_outdated) removed.push_back(name);
    }
    return columns::changed_headers(headers, removed, added);
}

}  // namespace pabal::streams
