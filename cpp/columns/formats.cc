#include "columns/formats.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "columns/append.h"
#include "columns/json_reader.h"
#include "columns/json_writer.h"
#include "columns/timestamps.h"

namespace pabal::columns {
namespace {

// Returns true if the plain format of this schema is the content of a JSON string, or bytes.
bool is_unframed(const Schema& schema) {
    ASSERT(schema.size() == 1, "the plain format has one column");
    const Kind kind = schema[0].type.kind;
    return kind == Kind::text || kind == Kind::bytes || kind == Kind::decimal ||
           kind == Kind::date || kind == Kind::time;
}

JsonLayout layout_of(Format format) {
    return format == Format::json ? JsonLayout::object : JsonLayout::value;
}

JsonLayout layout_of_keys(const Schema& schema) {
    return schema.size() == 1 ? JsonLayout::value : JsonLayout::array;
}

// The data of an empty text may be null, which would turn it into a null.
std::vector<std::string_view> views_of(const Column& column) {
    std::vector<std::string_view> views(column.size);
    for (std::size_t row = 0; row < column.texts.size(); ++row) {
        if (column.is_valid(row)) views[row] = column.texts[row].empty() ? "" : column.texts[row];
    }
    return views;
}

Frame decode_rows(JsonLayout layout, JsonReader::Nulls null_rule, const Schema& schema,
                  const std::vector<bool>& wanted, std::span<const std::string_view> values,
                  const LeftOut& left_out, Arena* arena, std::vector<RowError>* errors) {
    const bool is_bare = layout == JsonLayout::value && is_unframed(schema);
    if (is_bare && schema[0].type.kind == Kind::bytes)
        return {values.size(), {share(bytes_column({values.begin(), values.end()}))}};

    // `Topic.write` spells a single timestamp without the quotes that a program gives it.
    const bool is_timestamp = layout == JsonLayout::value && schema[0].type.kind == Kind::timestamp;
    Frame frame{values.size(), std::vector<ColumnPtr>(schema.size())};
    std::vector<Column*> columns(schema.size());
    for (std::size_t i = 0; i < schema.size(); ++i) {
        if (!wanted[i] && !is_bare && !is_timestamp) continue;
        auto column = std::make_shared<Column>(nulls(schema[i].type, 0));
        reserve(values.size(), column.get());
        columns[i] = column.get();
        frame.columns[i] = std::move(column);
    }
    JsonReader reader(layout, null_rule, schema, columns, arena);
    for (std::uint32_t row = 0; row < values.size(); ++row) {
        if (values[row].data() != nullptr || layout == JsonLayout::object) {
            const auto partial = left_out.find(row);
            const bool lacks_quotes = is_bare || (is_timestamp && parse_timestamp(values[row]));
            if (lacks_quotes                ? reader.read_bare(values[row])
                : partial != left_out.end() ? reader.read_without(partial->second, values[row])
                                            : reader.read(values[row])) {
                continue;
            }
            errors->push_back(reader.error(row));
        }
        for (Column* column : columns) {
            if (!column) continue;
            truncate(row, column);
            append_null(column);
        }
    }
    return frame;
}

std::vector<std::string_view> encode_rows(JsonLayout layout, JsonWriter::Numbers numbers,
                                          const Schema& schema, const Frame& frame, Arena* arena) {
    std::vector<const Column*> columns;
    for (const ColumnPtr& column : frame.columns) columns.push_back(column.get());
    const bool is_bare = layout == JsonLayout::value && is_unframed(schema);
    if (is_bare && storage_of(columns[0]->kind) == Storage::texts &&
        columns[0]->kind != Kind::decimal) {
        return views_of(*columns[0]);
    }
    JsonWriter writer(layout, numbers, schema, columns);
    std::vector<std::string_view> values(frame.row_count);
    for (std::size_t row = 0; row < frame.row_count; ++row) {
        if (layout == JsonLayout::value && !columns[0]->is_valid(row)) continue;
        const std::string_view json = writer.write(row);
        values[row] = arena->copy(is_bare ? json.substr(1, json.size() - 2) : json);
    }
    return values;
}

}  // namespace

Frame decode_values(Format format, const Schema& schema, const std::vector<bool>& wanted,
                    std::span<const std::string_view> values, Arena* arena,
                    std::vector<RowError>* errors, const LeftOut& left_out) {
    return decode_rows(layout_of(format), JsonReader::Nulls::as_declared, schema, wanted, values,
                       left_out, arena, errors);
}

std::vector<std::string_view> encode_values(Format format, const Schema& schema, const Frame& frame,
                                            Arena* arena) {
    return encode_rows(layout_of(format), JsonWriter::Numbers::standard, schema, frame, arena);
}

Column encode_keys(const Schema& schema, const Frame& frame, Arena* arena) {
    return bytes_column(
        encode_rows(layout_of_keys(schema), JsonWriter::Numbers::distinct, schema, frame, arena));
}

Frame decode_keys(const Schema& schema, const Column& keys, Arena* arena,
                  std::vector<RowError>* errors) {
    std::vector<RowError> ignored;
    std::vector<std::string_view> views = views_of(keys);
    std::ranges::replace(views, null_group_key, std::string_view());
    return decode_rows(layout_of_keys(schema), JsonReader::Nulls::allowed, schema,
                       std::vector<bool>(schema.size(), true), views, {}, arena,
                       errors ? errors : &ignored);
}

}  // namespace pabal::columns
