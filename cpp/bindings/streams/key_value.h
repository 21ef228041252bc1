// Spells the keys of records so that equal values have equal bytes. A key is a JSON object of its
// fields, an array of at least two, or else the text of its only field. Python knows the names and
// types of the fields; see rows/keys.py. Everything here needs the interpreter lock.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "columns/arena.h"
#include "columns/json_value.h"

namespace pabal::bindings {

// Returns nothing for a text. For other bytes, returns the id of their schema if they may have
// one, and else a zero.
std::string_view binary_mark(std::string_view key);

// How to compare the keys of one shape.
struct KeyRecipe {
    // The index of a field, and what a text in it stands for: 'n' for a number, 't' for a time or
    // a timestamp, and any other letter for itself.
    using Field = std::pair<std::size_t, char>;

    std::string prefix;  // Keeps the keys with other names apart.
    std::vector<Field> fields;
};

// Reads one key after another. Its results are valid until the next one.
class KeyReader {
public:
    // Returns the shape of the key: the names or the number of its fields, or its `binary_mark`.
    // In JsonConverter's envelope, the fields are those of the payload, and the schema is part of
    // the shape.
    std::string_view read(std::string_view key);
    // Returns the key itself if the recipe is for other fields.
    std::string_view value(const KeyRecipe& recipe);

private:
    bool read_fields(std::string_view container);
    void open_envelope();
    void append_value(columns::JsonValue value, char meaning);
    void append_members(const columns::JsonValue& container);
    bool append_time(std::string_view text);
    void append_text(std::string_view text);

    columns::Arena arena_;
    std::string_view key_;
    std::vector<columns::JsonValue> fields_;
    std::string shape_;
    std::string value_;
};

}  // namespace pabal::bindings
