// The fields of all requests and responses as tables, generated from the schema. With them, one
// piece of code writes and reads every API in every version.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "wire/api_table.h"

namespace pabal::sim {

enum class FieldType : std::uint8_t {
    of_bool,
    of_int8,
    of_int16,
    of_uint16,
    of_int32,
    of_int64,
    of_float64,
    of_uuid,
    of_string,
    of_bytes,
    of_records,
    of_struct,
};

struct FieldLayout;

// A message or struct. Its tagged fields come last, ordered by tag.
struct Layout {
    std::string_view name;
    const FieldLayout* first = nullptr;
    const FieldLayout* beyond = nullptr;

    [[nodiscard]] const FieldLayout* begin() const { return first; }
    [[nodiscard]] const FieldLayout* end() const { return beyond; }
};

struct FieldLayout {
    std::string_view name;
    std::string_view id_type;  // Such as "GroupId", or empty.
    FieldType type;
    bool is_array;
    wire::VersionRange versions;
    wire::VersionRange nullable;
    int tag;  // -1 if it has none.
    Layout inner;
};

// Ordered by name.
std::span<const Layout> message_layouts();

}  // namespace pabal::sim
