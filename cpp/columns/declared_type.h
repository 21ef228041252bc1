// The type that a record declares for a field, as far as a `RecordFilter` needs it to compare the
// field's JSON by what it means: a time as an instant, or a category by its rank.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "columns/json_value.h"
#include "columns/local_zone.h"
#include "columns/type.h"

namespace pabal::columns {

struct DeclaredType {
    // The choices of a field are its ordered categories.
    static DeclaredType of(const Field& field);
    // The type of a number that keeps its 64 bits beside a 32-bit float.
    static const DeclaredType* float64();

    // Returns null if the type has no such field. That of a list is named "item".
    const DeclaredType* find(std::string_view field_name) const;

    std::string name;
    Kind kind = Kind::null;  // Null if the values decide.
    bool is_local = false;   // Its timestamps have no zone.
    bool is_float32 = false;
    bool is_int16 = false;  // Each value is a 32-bit float too.
    std::vector<std::string> categories;
    std::vector<DeclaredType> fields;
};

inline bool is_float32(const JsonValue& value) {
    return value.type != nullptr && value.type->is_float32;
}

// Returns true if a number leaves a 32-bit operand its width. A constant has no type of its own.
inline bool fits_float32(const JsonValue& value) {
    return value.type == nullptr || value.type->is_float32 || value.type->is_int16;
}

inline double as_float32(double value) {
    return static_cast<float>(value);
}

// Returns a member or an item of `whole` with its type, which is never null.
JsonValue typed_part(const JsonValue& whole, std::string_view name, JsonValue part);

// Compares two values by the type of either. Fields without a declared type are times if both
// values spell one. A time without a zone is in `zone` beside one that has a zone. Returns nothing
// if `order_of` has to decide.
std::optional<std::partial_ordering> order_by_type(const JsonValue& left, const JsonValue& right,
                                                   LocalZone* zone);

}  // namespace pabal::columns
