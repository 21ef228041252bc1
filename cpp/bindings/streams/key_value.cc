#include "bindings/streams/key_value.h"

#include <Python.h>

#include <algorithm>
#include <map>

#include "columns/decimals.h"
#include "columns/timestamps.h"

namespace pabal::bindings {
namespace {

// UTF-8 has neither byte, so no text imitates the end of a field, or a value that is no text.
constexpr char end_of_key_field = '\xFF';
constexpr char key_field_mark = '\xFE';

std::string_view shortest_key_number(std::string_view text, columns::Arena* arena) {
    constexpr std::size_t most_added_zeros = 400;  // Enough for any double.
    static const columns::Type any_decimal{columns::Kind::decimal};
    if (std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; })) return text;
    const auto plain = columns::fit_decimal(text, any_decimal, arena);
    if (!plain || plain->size() > text.size() + most_added_zeros) return text;
    return columns::shortest_decimal(*plain);
}

bool decodes_as_text(std::string_view bytes) {
    PyObject* const text = PyUnicode_DecodeUTF8(bytes.data(), std::ssize(bytes), nullptr);
    if (text == nullptr) {
        PyErr_Clear();
        return false;
    }
    Py_DecRef(text);
    return true;
}

}  // namespace

std::string_view binary_mark(std::string_view key) {
    if (std::ranges::all_of(key, [](unsigned char c) { return c > 0 && c < 0x80; })) return {};
    if (key.size() > 5 && key[0] == '\0' && key[1] == '\0') return key.substr(0, 5);
    const bool is_text = key.find('\0') == std::string_view::npos && decodes_as_text(key);
    return {"\0", is_text ? 0U : 1U};
}

std::string_view KeyReader::read(std::string_view key) {
    key_ = key;
    shape_.clear();
    arena_.clear();
    if ((key.starts_with('{') || key.starts_with('[')) && read_fields(key)) {
        if (key.front() == '[' && fields_.size() < 2)
            fields_.assign(1, {columns::JsonValue::list, key});
        open_envelope();
        return shape_;
    }
    fields_.assign(1, {columns::JsonValue::text, key});
    return binary_mark(key);
}

// Adds the names of the fields to the shape. Returns false if the JSON is invalid.
bool KeyReader::read_fields(std::string_view container) {
    fields_.clear();
    shape_ += container.front();
    return for_each_part(container, &arena_, [&](std::string_view name, columns::JsonValue field) {
        shape_.append(name).push_back(end_of_key_field);
        fields_.push_back(field);
    });
}

void KeyReader::open_envelope() {
    const bool has_schema_first = shape_ == "{schema\xFFpayload\xFF";
    if (!has_schema_first && shape_ != "{payload\xFFschema\xFF") return;
    const columns::JsonValue schema = has_schema_first ? fields_.front() : fields_.back();
    const columns::JsonValue payload = has_schema_first ? fields_.back() : fields_.front();
    if (schema.kind != columns::JsonValue::object) return;
    shape_ += schema.content;
    if (payload.kind == columns::JsonValue::object) read_fields(payload.content);
}

std::string_view KeyReader::value(const KeyRecipe& recipe) {
    if (recipe.fields.size() != fields_.size()) return key_;
    value_.assign(recipe.prefix).push_back(end_of_key_field);
    for (const auto& [index, meaning] : recipe.fields) append_value(fields_.at(index), meaning);
    return value_;
}

// The number 1 equals the text "1", since a key of one field has no quotes.
void KeyReader::append_value(columns::JsonValue value, char meaning) {
    using columns::JsonValue;
    if (value.kind == JsonValue::number || (meaning == 'n' && spells_number(value))) {
        append_text(shortest_key_number(value.content, &arena_));
    } else if (value.kind == JsonValue::object || value.kind == JsonValue::list) {
        append_members(value);
    } else if (value.kind == JsonValue::null) {
        value_ += {key_field_mark, '0'};
    } else if (meaning != 't' || !append_time(value.content)) {
        append_text(value.content);
    }
}

void KeyReader::append_members(const columns::JsonValue& container) {
    // The items of a list have no names, and so keep their order.
    std::multimap<std::string_view, columns::JsonValue> members;
    for_each_part(container.content, &arena_,
                  [&](auto name, auto member) { members.emplace(name, member); });
    value_ += {key_field_mark, container.content.front()};
    for (const auto& [name, member] : members) {
        append_text(name);
        value_ += member.kind == columns::JsonValue::text ? '"' : ' ';
        append_value(member, ' ');
    }
    value_ += {key_field_mark, container.kind == columns::JsonValue::list ? ']' : '}'};
}

// Returns false if the text is no time. A timestamp with a zone equals none without.
bool KeyReader::append_time(std::string_view text) {
    if (text.size() > 2 && text.starts_with('"') && text.ends_with('"'))
        text = text.substr(1, text.size() - 2);
    const bool has_date = text.size() > 2 && text[2] != ':';
    const auto time = has_date ? columns::parse_timestamp(text) : columns::parse_time(text);
    if (!time || columns::is_infinite(*time)) return false;
    char* const start = arena_.allocate(columns::max_time_bytes);
    const auto write = has_date ? columns::write_local_timestamp : columns::write_time;
    const std::string_view written(start, write(start, *time));
    value_ += written.substr(0, written.find('.'));
    // The parsers drop nanoseconds, so the fraction is taken from the text.
    std::string_view fraction = text.substr(std::min(text.find_first_of(".,"), text.size()));
    fraction = fraction.substr(0, fraction.find_first_not_of("0123456789", 1));
    value_ += fraction.substr(0, fraction.find_last_of("123456789") + 1);
    append_text(has_date && columns::has_offset(text) ? "Z" : "");
    return true;
}

void KeyReader::append_text(std::string_view text) {
    value_.append(text).push_back(end_of_key_field);
}

}  // namespace pabal::bindings
