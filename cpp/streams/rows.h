// The rows that flow between steps. Each frame begins with the columns that describe the record,
// whose names begin with '@'. The columns of its value follow.
#pragma once

#include <cstddef>

#include "columns/column.h"

namespace pabal::streams {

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
    value,    // "@value", bytes: the source record's value, while no step has changed the row
    deleted,  // "@deleted", boolean: the key is removed from a table; the value's columns are null
    branch,   // "@branch", integer: the branch of the last split, which a `Select` sets
    count,
};
}  // namespace meta

// Returns the schema of a frame whose value has these columns.
columns::Schema with_meta(const columns::Schema& value);

}  // namespace pabal::streams
