// Normalizes the keys of records, so that keys with equal values have equal bytes. For example,
// {"id":1.0} and {"id": 1} are the same key. A key is a JSON object of its fields, a JSON array of
// at least two fields, or else the text of its only field. The caller in Python supplies the names
// and types of the fields; see rows/keys.py. Everything here needs the interpreter lock.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "columns/arena.h"
#include "columns/json_value.h"

namespace pabal::bindings {

// Returns the bytes that tell binary keys of different formats apart. The result is empty if the
// key is text. If the key may begin with a schema registry's header, it is that header with the
// schema's id. For any other binary key, it is one zero byte.
std::string_view binary_mark(std::string_view key);

// How to compare the keys of one shape.
struct KeyRecipe {
    // The index of a field, and how to interpret a text in that field: 'n' as a number, 't' as a
    // time or a timestamp, and any other letter as plain text.
    using Field = std::pair<std::size_t, char>;

    std::string prefix;  // Begins each result, so that keys with other field names are never equal.
    std::vector<Field> fields;
};

// A parser for one key at a time. Its results are valid until it reads the next key.
class KeyReader {
public:
    // Parses a key and returns its shape, by which the caller chooses a recipe. The shape consists
    // of the names or the number of the fields, or is the key's `binary_mark`. If the key is in the
    // envelope of Kafka Connect's JsonConverter, the fields are those of the payload, and the
    // schema is part of the shape.
    std::string_view read(std::string_view key);
    // Returns the normalized form of the key that was read last. Returns the key unchanged if the
    // recipe has a different number of fields.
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
