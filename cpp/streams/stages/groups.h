// The aggregates of the groups that a batch touches, for each `Aggregate` and `Over`. A stage
// loads the stored partial results of its groups, adds the batch and stores the partial results
// again.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "columns/accumulator.h"
#include "streams/cells.h"
#include "streams/keys.h"
#include "streams/stages/collected_values.h"
#include "streams/stages/stage.h"

namespace pabal::streams {

class GroupingStage : public TimedStage {
public:
    explicit GroupingStage(const Setup& setup);

protected:
    // Returns the rows with the arguments of the aggregates as further columns, without the rows
    // for which one of them fails.
    Frame with_arguments(Frame rows);
    columns::Schema argument_schema() const;

    void reset(std::size_t group_count);
    // Merges a result of `save` into a group. Ignores an empty one.
    void load(std::uint32_t group, std::string_view partial);
    // `rows` come from `with_arguments`. Those whose group is `no_row` are skipped.
    void add(const Frame& rows, const columns::Rows& groups);
    // Returns the partial result of a group, valid until the next call; empty if it has none.
    std::string_view save(std::uint32_t group);
    // Does the same for groups that are saved in their order, each to be loaded into a later one.
    std::string_view save_running(std::uint32_t group);
    // Called with a partial result that leaves the state. It can be loaded until the pass ends.
    void discard(std::string_view partial);
    // Returns the greatest timestamp in each group.
    const std::vector<Time>& latest() const { return latest_; }

    // Returns true if the last row of an aggregated table has left the group.
    bool is_empty(std::uint32_t group) const {
        return counts_rows_ && !aggregate_.is_total && row_counts_[group] == 0;
    }

    // These are for a group that has no entry, and for the entry of an empty group. A later table
    // would ignore a group that is older than its own deletion, so `time` is that of the latest.
    void begin(std::uint32_t group);
    void remove(Slot* slot, std::uint32_t group);

    // Adds each row to the entry of its group, if it has one.
    void update_entries(const Frame& rows, const State::Groups& entries);

    // Yields a row for each group, or fails it if a result does not fit its type. An empty group
    // gives a deletion.
    // `bounds` has the starts and the ends of windows, or nothing.
    void yield_results(std::vector<std::string_view> keys, std::vector<Time> times,
                       std::vector<std::vector<Time>> bounds = {});

    // An `Over` groups by keys that it computes, since its rows keep theirs.
    bool is_over() const { return is_one_of<Over>(node_.step); }
    Frame without_bad_keys(Frame rows);
    columns::ColumnPtr keys_of(const Frame& rows);
    // Yields each row of an `Over` with the results of its group.
    void yield_with_results(Frame rows, const columns::Rows& groups);

    const Aggregate& aggregate_;

private:
    // The cells with one tag of an aggregate that keeps one of its values, such as "last".
    struct KeptValue {
        std::size_t field;
        columns::Type stored;  // The type with which they were written.
        columns::Column scratch;
    };

    void add_accumulator(const Aggregation& aggregation);
    void add_kept_values(std::size_t field);
    void merge_kept_value(std::uint32_t group, std::size_t tag, std::string_view cell);
    void fold(const Frame& rows, const columns::Rows& groups);
    std::vector<columns::ColumnPtr> finish(std::vector<columns::RowError>* failures);

    std::vector<columns::Computation> arguments_;
    std::vector<std::unique_ptr<columns::Accumulator>> accumulators_;
    std::map<std::size_t, CollectedValues*> collected_;          // Some of those, by field.
    std::map<std::size_t, CollectedValues*> collected_earlier_;  // By their tags up to format 3.
    KeyMaker maker_;
    CellTags tags_;
    EarlierCells earlier_ = earlier_cells();
    std::map<std::size_t, KeptValue> kept_values_;  // By tag, if they may need a conversion.
    std::vector<KeyedFunction::KeyState> folded_;  // By group, instead of the accumulators.
    std::vector<Time> latest_;
    // For a table, a further cell has the number of rows. Groups of format 1 lack it.
    const bool counts_rows_ = aggregates_table(plan(), node_);
    const columns::Changes changes_ = changes_of(aggregate_, counts_rows_);
    std::vector<std::optional<std::int64_t>> row_counts_;
    std::string partial_;
    std::string cell_;
};

}  // namespace pabal::streams
