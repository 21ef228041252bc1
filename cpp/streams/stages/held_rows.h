// Rows that wait, in a step's state. They leave in an order that does not depend on when they came:
// by a time, then by their source record, and only then as they came. A row that can leave in the
// pass in which it came never reaches the state.
#pragma once

#include <vector>

#include "streams/cells.h"
#include "streams/progress.h"
#include "streams/rows.h"
#include "streams/state.h"

namespace pabal::streams {

class HeldRows {
public:
    // `kept` are the columns of `schema` that the rows have, and `time` is the one that orders
    // them.
    HeldRows(State* state, columns::Schema schema, std::vector<bool> kept, EarlierCells earlier,
             std::size_t time = meta::seen);

    bool empty() const { return earliest_ == end_of_time; }
    // Returns the smallest time in the state; `end_of_time` if there is no row.
    Time earliest() const { return earliest_; }

    // `release` must follow in the same pass.
    void add(columns::Frame rows);
    // Returns rows whose time is below `limit`, and stores the others. It takes about `most` from
    // the state. If `earliest` is still below the limit, more rows can leave.
    columns::Frame release(Time limit, std::size_t most, columns::Arena* arena);
    // Stores the rows of this pass's `release` again, from this one on.
    void put_back(std::uint32_t first);
    // Returns the progress of the rows that leave.
    Progress behind(Progress input) const;

private:
    columns::Frame take_stored(Time limit, std::size_t most, columns::Arena* arena);
    void store(const columns::Frame& frame, std::span<const std::uint32_t> rows,
               std::size_t first_count);

    State& state_;
    const std::vector<bool> kept_;
    const RowLayout layout_;  // With a last column that numbers the rows.
    const std::size_t time_;
    std::vector<columns::Frame> added_;
    columns::Frame released_;
    Time earliest_ = no_time;
    std::string next_entry_;  // The first that `take_stored` has left, if its rows may leave.
    std::int64_t next_number_ = 0;
};

}  // namespace pabal::streams
