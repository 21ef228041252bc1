#include "columns/formats.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "columns/append.h"
#include "columns/json_reader.h"
#include "columns/json_writer.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

// Returns true if the plain format of this schema is the bytes themselves.
bool is_unframed(const Schema& schema) {
    ASSERT(schema.size() == 1, "the plain format has one column");
    return schema[0].type.kind == Kind::text || schema[0].type.kind == Kind::bytes;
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

Column decode_unframed(const Field& field, std::span<const std::string_view> values,
                       std::vector<RowError>* errors) {
    Column column{.kind = field.type.kind};
    reserve(values.size(), &column);
    for (std::uint32_t row = 0; row < values.size(); ++row) {
        if (values[row].data() == nullptr) {
            append_null(&column);
        } else if (column.kind == Kind::bytes || wire::is_utf8(values[row])) {
            append_text(values[row], &column);
        } else {
            append_null(&column);
            errors->push_back({row, field.name,
                               "field '" + field.name + "': expected valid UTF-8, found '" +
                                   excerpt_of(values[row]) + "'"});
        }
    }
    return column;
}

Frame decode_rows(JsonLayout layout, JsonReader::Nulls null_rule, const Schema& schema,
                  const std::vector<bool>& wanted, std::span<const std::string_view> values,
                  Arena* arena, std::vector<RowError>* errors) {
    if (layout == JsonLayout::value && is_unframed(schema))
        return {values.size(), {share(decode_unframed(schema[0], values, errors))}};

    Frame frame{values.size(), std::vector<ColumnPtr>(schema.size())};
    std::vector<Column*> columns(schema.size());
    for (std::size_t i = 0; i < schema.size(); ++i) {
        if (!wanted[i]) continue;
        auto column = std::make_shared<Column>(nulls(schema[i].type, 0));
        reserve(values.size(), column.get());
        columns[i] = column.get();
        frame.columns[i] = std::move(column);
    }
    JsonReader reader(layout, null_rule, schema, columns, arena);
    for (std::uint32_t row = 0; row < values.size(); ++row) {
        if (values[row].data() != nullptr || layout == JsonLayout::object) {
            if (reader.read(values[row])) continue;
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

std::vector<std::string_view> encode_rows(JsonLayout layout, JsonWriter::Reals reals,
                                          const Schema& schema, const Frame& frame, Arena* arena) {
    std::vector<const Column*> columns;
    for (const ColumnPtr& column : frame.columns) columns.push_back(column.get());
    if (layout == JsonLayout::value) {
        ASSERT(columns.size() == 1 && columns[0], "the plain format has one column");
        if (is_unframed(schema)) return views_of(*columns[0]);
    }
    JsonWriter writer(layout, reals, schema, columns);
    std::vector<std::string_view> values(frame.row_count);
    for (std::size_t row = 0; row < frame.row_count; ++row) {
        if (layout != JsonLayout::value || columns[0]->is_valid(row))
            values[row] = arena->copy(writer.write(row));
    }
    return values;
}

}  // namespace

Frame decode_values(Format format, const Schema& schema, const std::vector<bool>& wanted,
                    std::span<const std::string_view> values, Arena* arena,
                    std::vector<RowError>* errors) {
    if (std::find(wanted.begin(), wanted.end(), true) == wanted.end())
        return {values.size(), std::vector<ColumnPtr>(schema.size())};
    return decode_rows(layout_of(format), JsonReader::Nulls::as_declared, schema, wanted, values,
                       arena, errors);
}

std::vector<std::string_view> encode_values(Format format, const Schema& schema, const Frame& frame,
                                            Arena* arena) {
    return encode_rows(layout_of(format), JsonWriter::Reals::standard, schema, frame, arena);
}

Column encode_keys(const Schema& schema, const Frame& frame, Arena* arena) {
    Column keys = column_of(
        Kind::bytes,
        encode_rows(layout_of_keys(schema), JsonWriter::Reals::distinct, schema, frame, arena));
    for (std::size_t row = 0; row < keys.size; ++row) {
        if (keys.texts[row].data() != nullptr) continue;
        keys.valid.resize(keys.size, 1);
        keys.valid[row] = 0;
    }
    return keys;
}

Frame decode_keys(const Schema& schema, const Column& keys, Arena* arena) {
    std::vector<RowError> ignored;
    return decode_rows(layout_of_keys(schema), JsonReader::Nulls::allowed, schema,
                       std::vector<bool>(schema.size(), true), views_of(keys), arena, &ignored);
}

}  // namespace pabal::columns
