#include "columns/json_writer.h"

#include <algorithm>
#include <cmath>

#include "base/base64.h"
#include "columns/decimals.h"
#include "columns/json_cursor.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"

namespace pabal::columns {

JsonWriter::JsonWriter(JsonLayout layout, Numbers numbers, const Schema& schema,
                       const std::vector<const Column*>& columns)
    : layout_(layout), numbers_(numbers) {
    for (std::size_t i = 0; i < schema.size(); ++i)
        if (columns[i]) add_child(schema[i], *columns[i], layout == JsonLayout::object, &root_);
}

void JsonWriter::add_child(const Field& field, const Column& column, bool is_named, Node* parent) {
    size_ = 0;
    if (!parent->children.empty()) put(',');
    if (is_named) {
        put_string(field.name);
        put(':');
    }
    Node& node =
        parent->children.emplace_back(Node{buffer_.substr(0, size_), field.type.form, &column});
    node.write_time = TimeWriter(numbers_ == Numbers::standard ? field.type : Type{column.kind});
    for (std::size_t i = 0; i < column.children.size(); ++i)
        add_child(field.type.fields[i], column.children[i], column.kind == Kind::structure, &node);
}

std::string_view JsonWriter::write(std::size_t row) {
    size_ = 0;
    if (layout_ != JsonLayout::value) put(layout_ == JsonLayout::object ? '{' : '[');
    put_children(root_, row);
    if (layout_ != JsonLayout::value) put(layout_ == JsonLayout::object ? '}' : ']');
    return {buffer_.data(), size_};
}

void JsonWriter::put_children(const Node& node, std::size_t row) {
    for (const Node& child : node.children) {
        put(child.prefix);
        // The most common values save the call.
        const Column& column = *child.column;
        if (column.kind == Kind::integer && column.is_valid(row)) {
            extend_to(write_integer(room(max_number_bytes), column.integers[row]));
        } else if (column.kind == Kind::text && column.is_valid(row)) {
            put_string(column.texts[row]);
        } else {
            put_value(child, row);
        }
    }
}

void JsonWriter::put_value(const Node& node, std::size_t row) {
    const Column& column = *node.column;
    switch (column.is_valid(row) ? column.kind : Kind::null) {
        case Kind::null: return put("null");
        case Kind::boolean: return column.integers[row] != 0 ? put("true") : put("false");
        case Kind::integer:
            return extend_to(write_integer(room(max_number_bytes), column.integers[row]));
        case Kind::real: return put_real(column.reals[row]);
        case Kind::decimal:
            return put_string(numbers_ == Numbers::distinct ? shortest_decimal(column.texts[row])
                                                            : column.texts[row]);
        case Kind::date:
        case Kind::time:
        case Kind::timestamp:
            put('"');
            extend_to(node.write_time(room(max_time_bytes), column.integers[row]));
            return put('"');
        case Kind::duration:
            return extend_to(write_seconds(room(max_time_bytes), column.integers[row]));
        case Kind::text: return put_string(column.texts[row]);
        case Kind::bytes:
            put('"');
            extend_to(
                write_base64(room(base64_bytes(column.texts[row].size()) + 1), column.texts[row]));
            return put('"');
        case Kind::json:
            return node.form == Form::document ? put_string(column.texts[row])
                                               : put_json(column.texts[row]);
        case Kind::list:
            put('[');
            for (std::size_t item = column.offsets[row]; item < column.offsets[row + 1]; ++item) {
                if (item != column.offsets[row]) put(',');
                put_value(node.children[0], item);
            }
            return put(']');
        case Kind::structure:
            put('{');
            put_children(node, row);
            return put('}');
    }
}

void JsonWriter::put_real(double value) {
    if (std::isfinite(value)) {
        if (numbers_ == Numbers::distinct && value == 0) value = 0;
        return extend_to(write_real(room(max_number_bytes), value));
    }
    const std::string_view name = std::isnan(value) ? "NaN" : value > 0 ? "Infinity" : "-Infinity";
    numbers_ == Numbers::standard ? put_string(name) : put(name);
}

void JsonWriter::put_string(std::string_view text) {
    spell_json_string(text, [this](auto part) { put(part); });
}

// Copies a value without its white space. Its reals are changed only where JSON lacks them.
void JsonWriter::put_json(std::string_view json) {
    JsonCursor cursor(json);
    while (const char first = cursor.peek()) {
        const char* const start = cursor.position();
        if (first == '"') {
            if (JsonString string; !cursor.read_string(&string)) return;
        } else if (numbers_ == Numbers::standard &&
                   (first == 'N' || first == 'I' || first == '-') && cursor.skip_non_finite()) {
            put_string(cursor.text_since(start));
            continue;
        } else {
            cursor.skip(first);
        }
        put(cursor.text_since(start));
    }
}

void JsonWriter::put(std::string_view bytes) {
    extend_to(std::copy(bytes.begin(), bytes.end(), room(bytes.size())));
}

void JsonWriter::put(char c) {
    *room(1) = c;
    ++size_;
}

char* JsonWriter::room(std::size_t size) {
    if (buffer_.size() - size_ < size) [[unlikely]]
        buffer_.resize(2 * (size_ + size));
    return buffer_.data() + size_;
}

}  // namespace pabal::columns
