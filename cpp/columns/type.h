// The types of columns, and the schemas of rows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace pabal::columns {

enum class Kind : std::uint8_t {
    null,  // The type of the literal null; it converts to every other type.
    boolean,
    integer,    // 64 bits.
    real,       // 64 bits.
    timestamp,  // Microseconds since 1970, in UTC.
    duration,   // Microseconds.
    text,       // Valid UTF-8.
    bytes,
    json,  // Any JSON value, kept as its text.
    list,
    structure,
};

struct Field;

struct Type {
    Kind kind = Kind::null;
    std::vector<Field> fields;  // The fields of a structure, or one for the items of a list.
};

struct Field {
    std::string name;
    Type type;
    // The two below matter only when records are decoded. Every column can hold nulls.
    bool is_required = false;                 // A null is an error.
    std::optional<std::string> default_json;  // Replaces a missing value.
};

using Schema = std::vector<Field>;

// Compares kinds, and the names of the fields of structures.
bool operator==(const Type& a, const Type& b);
// Returns the type as Python writes it, e.g. "list[str]". State is tagged with this text, so it
// must not change between releases.
std::string text(const Type& type);

// Returns the index of a field. The error reads "no column 'amuont' in orders; did you mean
// 'amount'?", with `where` in the place of "orders". Names that begin with '@' are never suggested.
Result<std::size_t> find_field(const Schema& schema, std::string_view name, std::string_view where);

}  // namespace pabal::columns
