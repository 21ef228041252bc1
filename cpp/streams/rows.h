// The rows that flow between steps. Each frame begins with the columns that describe the record,
// whose names begin with `hidden_mark`, written '@' in comments. The columns of its value follow.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "columns/arena.h"
#include "columns/column.h"
#include "streams/time.h"

namespace pabal::streams {

using columns::bytes_column;

namespace meta {
enum : std::size_t {
    key,        // "@key", bytes
    timestamp,  // "@timestamp": the event time
    // "@seen": the greatest timestamp up to this record in its source partition. Steps judge by
    // this whether the record is late, so that the order in which partitions are read does not
    // matter.
    seen,
    // "@topic", "@partition", "@offset": the source record. Null for a row that has none, such as
    // the result of a window.
    topic,
    partition,
    offset,
    headers,  // "@headers", bytes: as in `Record`
    value,    // "@value", bytes: only in rows of format 1; see `Stage::with_old_values`
    deleted,  // "@deleted", boolean: the key is removed from a table; the value's columns are null
    branch,   // "@branch", integer: the branch of the last split, which a `Select` sets
    // These two are for the update of a table; see change_records.h.
    change,     // "@change", integer: a `ChangeKind`
    unchanged,  // "@unchanged", bytes: the header that lists the columns which it leaves out
    item,       // "@item", bytes: orders the rows that were made of one record
    // "@processing_time": the wall time at which the record was read, or the row was computed
    processing_time,
    destination,  // "@destination", text: the topic that a sink with `Sink::topics` writes to
    count,
};
}  // namespace meta

// Returns the schema of a frame whose value has these columns.
columns::Schema with_meta(const columns::Schema& value);
// Returns e.g. "id: int, item: str", for errors.
std::string columns_text(const columns::Schema& schema);

// Returns rows that have no source record, with these keys, times and columns of the value.
columns::Frame new_rows(columns::Column keys, std::vector<Time> times,
                        const std::vector<columns::ColumnPtr>& values);
// Returns the rows with other columns of the value.
columns::Frame with_values(columns::Frame rows, const std::vector<columns::ColumnPtr>& values);
// Returns only the columns of the value.
columns::Frame values_of(const columns::Frame& rows);

// Returns "@item" for rows that were made of these `sources`. `before` is that of the sources, or
// null.
columns::ColumnPtr numbered_items(const columns::Column* before,
                                  std::span<const std::uint32_t> sources, columns::Arena* arena);

inline const std::vector<std::int64_t>& numbers_in(const columns::Frame& rows, std::size_t column) {
    return rows.columns[column]->integers;
}
// Returns a key, headers or a value as in `Record`.
inline std::string_view bytes_in(const columns::Column& column, std::size_t row) {
    if (!column.is_valid(row)) return {};
    return column.texts[row].data() == nullptr ? "" : column.texts[row];
}

// Turns the updates of a table for which `is_deleted(row)` is true into deletions.
template <class IsDeleted>
void mark_deleted(columns::Frame* rows, IsDeleted is_deleted) {
    std::vector<std::int64_t> deleted = numbers_in(*rows, meta::deleted);
    for (std::uint32_t row = 0; row < rows->row_count; ++row) deleted[row] |= is_deleted(row);
    rows->columns[meta::deleted] = share(column_of(columns::Kind::boolean, std::move(deleted)));
}

// Returns the indexes of the rows for which `keep(row)` is true.
template <class Keep>
columns::Rows rows_where(std::size_t row_count, Keep keep) {
    columns::Rows rows;
    rows.reserve(row_count);
    for (std::uint32_t row = 0; row < row_count; ++row) {
        if (keep(row)) rows.push_back(row);
    }
    return rows;
}

// Returns the rows for which `keep(row)` is true.
template <class Keep>
columns::Frame filtered(columns::Frame frame, Keep keep) {
    const columns::Rows rows = rows_where(frame.row_count, keep);
    return rows.size() == frame.row_count ? std::move(frame) : take(frame, rows);
}

}  // namespace pabal::streams
