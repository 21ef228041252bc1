// Converts between the keys that other programs write and the keys of rows, whose bytes are equal
// exactly if their values are; see `columns::encode_keys`.
#pragma once

#include <optional>
#include <span>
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

// Returns the index of a key whose writer would give the example's key other bytes, as with 1 and
// {"id":2}, or with {"id":1} and {"id": 2}. Keys with other fields are other keys, not spellings.
std::optional<std::size_t> find_other_spelling(std::span<const std::string_view> keys,
                                               std::string_view example);

// Refuses a join of two shapes whose keys can never be equal.
Status check_keys_can_match(const Shape& left, const Shape& right);

}  // namespace pabal::streams
