// Builds a column row by row. Each function appends one row that is not null, to a column of a
// matching kind; `nulls(type, 0)` is the column to start with.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "columns/column.h"

namespace pabal::columns {

// Counts a row whose value was already appended, such as a structure after each of its children.
[[gnu::always_inline]] inline void finish_row(Column* column) {
    if (!column->valid.empty()) column->valid.push_back(1);
    ++column->size;
}

inline void append_integer(std::int64_t value, Column* column) {
    column->integers.push_back(value);
    finish_row(column);
}

inline void append_real(double value, Column* column) {
    column->reals.push_back(value);
    finish_row(column);
}

inline void append_text(std::string_view value, Column* column) {
    column->texts.push_back(value);
    finish_row(column);
}

// Appends the list of the items that the child has gained since the previous row.
inline void finish_list(Column* column) {
    column->offsets.push_back(static_cast<std::uint32_t>(column->children[0].size));
    finish_row(column);
}

// Makes room for `size` rows in all.
void reserve(std::size_t size, Column* column);
// Keeps the first `size` rows. Also removes the children's part of a row that was not finished.
void truncate(std::size_t size, Column* column);

}  // namespace pabal::columns
