// Writes values as bytes that sort like them, and of which none is the beginning of another. They
// are stored, so their form must not change between releases.
#pragma once

#include <cstddef>
#include <string>

#include "columns/column.h"

namespace pabal::columns {

// Reverses the order in which the bytes from `first` on sort.
void invert_from(std::size_t first, std::string* bytes);
// Returns false for lists, structures and JSON.
bool has_sort_key(Kind kind);
// Nulls come last in either direction. NaN is the greatest number, and equal decimals have equal
// keys, as do 0.0 and -0.0.
void put_sort_key(const Column& column, std::size_t row, bool is_descending, std::string* out);

}  // namespace pabal::columns
