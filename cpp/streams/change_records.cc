#include "streams/change_records.h"

#include <algorithm>

#include "columns/headers.h"
#include "columns/json_cursor.h"
#include "columns/json_syntax.h"

namespace pabal::streams {
namespace {

// These describe the row of a source record, which a program may have changed.
constexpr std::string_view row_headers[] = {"columns", "key_columns", "unchanged", "before"};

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

// Returns true if a reader cannot tell the type from the JSON of its values.
bool is_hidden_in_json(const columns::Type& type) {
    using columns::Kind;
    switch (type.kind) {
        case Kind::list: return is_hidden_in_json(type.fields.front().type);
        case Kind::decimal:
        case Kind::date:
        case Kind::time:
        case Kind::timestamp:
        case Kind::duration:
        case Kind::bytes: return true;
        default: return type.form != columns::Form::usual;
    }
}

}  // namespace

ChangeKind change_kind(std::string_view headers) {
    const std::string_view operation = columns::last_header(headers, "op");
    if (operation == "snapshot") return snapshot_change;
    const bool is_known = operation == "insert" || operation == "update" || operation == "delete";
    return is_known ? logged_change : no_change;
}

bool is_resent(std::string_view headers) {
    if (columns::last_header(headers, "resent").empty()) return false;
    const std::string_view operation = columns::last_header(headers, "op");
    return operation == "snapshot" || operation == "delete";
}

std::string_view unchanged_header(std::string_view headers) {
    const std::string_view header = columns::last_header(headers, "unchanged");
    return header.starts_with('[') && change_kind(headers) != no_change ? header
                                                                        : std::string_view();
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
        needs_columns_ = shape.is_table;
        columns_ = "{";
        for (const columns::Field& field : shape.schema) {
            if (columns_.size() > 1) columns_ += ',';
            append_quoted(field.name, &columns_);
            columns_ += ':';
            append_quoted(name_of(field.type), &columns_);
            needs_columns_ = needs_columns_ || is_hidden_in_json(field.type);
        }
        columns_ += '}';
    }
    const bool is_key_a_column =
        !shape.key.empty() && find_field(shape.schema, shape.key.front().name, "").ok();
    if (shape.is_table && (is_key_a_column || !is_opaque(shape.key))) {
        std::vector<std::string> names;
        for (const columns::Field& field : shape.key) names.push_back(field.name);
        key_columns_ = json_array(names);
    }
    own_ = encoded({}, false);
}

std::string_view ResultHeaders::of(std::string_view headers, columns::Arena* arena) const {
    if (headers.empty()) return own_;
    // A value that is not read as columns passes on whole, so its headers stay true.
    const bool has_source_types =
        !columns_.empty() && (columns::last_header(headers, "columns").starts_with("{\"") ||
                              !unchanged_header(headers).empty());
    if (!has_source_types && own_.empty()) return headers;
    return arena->copy(encoded(headers, has_source_types));
}

std::string ResultHeaders::encoded(std::string_view headers, bool has_source_types) const {
    std::vector<columns::Header> added;
    if (!columns_.empty() && (needs_columns_ || has_source_types))
        added.push_back({"columns", columns_});
    if (!key_columns_.empty()) added.push_back({"key_columns", key_columns_});
    if (!row_key_.empty()) added.push_back({"row_key", row_key_});
    const auto removed = std::span(row_headers).first(has_source_types ? 4 : 0);
    return columns::changed_headers(headers, removed, added);
}

}  // namespace pabal::streams
