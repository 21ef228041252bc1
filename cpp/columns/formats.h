// Converts the values and keys of Kafka records to columns and back. Throughout, a view whose data
// is null stands for a null key or value, as opposed to an empty one.
#pragma once

#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "columns/arena.h"
#include "columns/column.h"

namespace pabal::columns {

enum class Format {
    json,  // An object with a member for each column. Other members are ignored.
    // The value of the only column: a text as UTF-8, bytes as they are, a decimal, date or time
    // without quotes, and other types as JSON.
    plain,
};

// For some rows, the indexes of fields that the value may lack whatever they declare.
using LeftOut = std::map<std::uint32_t, std::vector<std::size_t>>;

// Returns a frame with a row for each value, and with the columns that are `wanted`; the others are
// only checked. A row that cannot be decoded has nulls and one entry in `errors`, which are
// appended in the order of the rows.
Frame decode_values(Format format, const Schema& schema, const std::vector<bool>& wanted,
                    std::span<const std::string_view> values, Arena* arena,
                    std::vector<RowError>* errors, const LeftOut& left_out = {});
// Returns a value for each row. JSON leaves out the columns that the frame lacks.
std::vector<std::string_view> encode_values(Format format, const Schema& schema, const Frame& frame,
                                            Arena* arena);

// The key of the group of nulls, U+2400. A record without a key has no partition of its own, and a
// compacted topic refuses it.
inline constexpr std::string_view null_group_key = "\xE2\x90\x80";

// Returns a key for each row, as a column of bytes. A single column is written as `Format::plain`,
// so that Java's partitioner agrees on texts, and a null stays a null. Several columns are written
// as a JSON array. Equal values give equal bytes.
Column encode_keys(const Schema& schema, const Frame& frame, Arena* arena);
// Reverses `encode_keys`, and reads `null_group_key` as a null.
// A key that cannot be decoded gives nulls, and one of `errors`.
Frame decode_keys(const Schema& schema, const Column& keys, Arena* arena,
                  std::vector<RowError>* errors = nullptr);

}  // namespace pabal::columns
