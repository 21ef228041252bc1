// Converts between the keys that other programs write and the keys of rows, whose bytes are equal
// exactly if their values are; see `columns::encode_keys`.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "streams/program.h"

namespace pabal::streams {

// Returns true if a key is a JSON object with exactly these columns.
bool is_object_of(const columns::Schema& schema, std::string_view key, columns::Arena* arena);
// Reads keys that are JSON objects with exactly these columns, or that are written like the keys of
// rows. A null stays a null.
columns::Column read_keys(const columns::Schema& schema, KeyForm form, const columns::Column& keys,
                          columns::Arena* arena, std::vector<columns::RowError>* errors,
                          bool keeps_digits = false);
// Returns the keys of rows as JSON objects.
columns::Column object_keys(const columns::Schema& schema, const columns::Column& keys,
                            columns::Arena* arena);

// Refuses a join of two shapes whose keys can never be equal.
Status check_keys_can_match(const Shape& left, const Shape& right);

}  // namespace pabal::streams
