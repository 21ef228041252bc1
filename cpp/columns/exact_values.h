// What `JsonReader` requires of a value for a sink, which must store it unchanged or not at all.
// A program is more lenient: it rounds a number to the nearest real, and a time to microseconds.
#pragma once

#include <string_view>

#include "columns/arena.h"
#include "columns/column.h"

namespace pabal::columns {

// Returns false if the reader never changes a value of this kind.
constexpr bool needs_exact_check(Kind kind) {
    return kind != Kind::boolean && kind != Kind::integer && kind != Kind::text &&
           kind != Kind::list && kind != Kind::structure;
}

// Returns true if the last value of a column, which was read from `json`, says the same to any
// reader of Arrow. An infinite time does not, nor does a number as a timestamp, whose unit is a
// guess. JSON loses its white space, and an untyped string its quotes.
bool keep_exactly(std::string_view json, const Type& type, Column* column, Arena* arena);

// Returns true if the nearest real gives a number back, when asked for as many digits. The number
// has no exponent.
bool is_kept_by_real(std::string_view number);

}  // namespace pabal::columns
