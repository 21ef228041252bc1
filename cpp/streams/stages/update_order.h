// For a join of tables in whose result a later join looks up rows as of their time. It holds the
// updates of both sides until they can leave in the order of their times, so the result has the
// versions that it would have had live, also when whole topics are read at once.
#pragma once

#include <vector>

#include "streams/stages/held_rows.h"
#include "streams/stages/table.h"

namespace pabal::streams {

class UpdateOrder {
public:
    // `values` are the columns that updates have besides their key, time, "@deleted" and "@change".
    UpdateOrder(State* state, const columns::Schema& values, EarlierCells earlier,
                std::vector<TableStage*> tables);

    void add(const Frame& rows, const std::vector<columns::ColumnPtr>& values = {});
    // Returns the next updates, given the progress of both sides.
    Frame release(const Progress& both, std::size_t most, columns::Arena* arena);
    // Holds the updates of `release` from this one on again.
    void put_back(std::uint32_t first) { held_.put_back(first); }
    // Returns the time as of which the next update, which has this key, is to be joined. One that
    // comes out of order must not undo what the tables said later.
    Time place(std::string_view key, Time time);
    // Ends a pass, and returns the progress of the results.
    Progress finish(const Progress& both, bool* has_more);
    Time due() const { return shifted(held_.earliest(), 1); }

private:
    static Time limit_of(const Progress& both) { return both.was_at_end ? both.reach : no_time; }

    State& state_;
    HeldRows held_;
    const std::vector<TableStage*> tables_;
    Time time_ = no_time;  // Of the latest update that has left.
    Time stored_time_ = no_time;
};

}  // namespace pabal::streams
