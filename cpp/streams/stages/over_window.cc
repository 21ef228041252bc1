// Gives each row the aggregates of its whole tumbling window. Rows are held until that has closed.
// The state has an entry 'r' + end + key with the partial result, and a timer that removes it.
#include <algorithm>

#include "streams/stages/groups.h"
#include "streams/stages/held_rows.h"
#include "streams/window_grid.h"

namespace pabal::streams {
namespace {

class OverWindowStage final : public GroupingStage {
public:
    explicit OverWindowStage(const Setup& setup)
        : GroupingStage(setup),
          grid_(aggregate_.window),
          grace_(aggregate_.window.grace.to_microseconds()),
          end_column_(meta::count + input().schema.size()),
          timers_(*add_timers()),
          held_(&state_, held_schema(), held_columns(), earlier_cells(), end_column_) {}

    void accept(std::size_t, Frame given) override {
        Frame rows = with_arguments(without_bad_keys(std::move(given)));
        WindowGrid::Pane window;
        std::vector<Time> ends;
        columns::Rows late;
        const columns::Rows kept = rows_where(rows.row_count, [&](std::uint32_t row) {
            const Time at = numbers_in(rows, meta::timestamp)[row];
            if (at < window.start || at >= window.end) window = grid_.pane_of(at);
            if (window.end + grace_ <= std::max(numbers_in(rows, meta::seen)[row], time())) {
                late.push_back(row);
                return false;
            }
            ends.push_back(window.end);
            return true;
        });
        drop(Drop::late, rows, late);
        if (!late.empty()) rows = take(rows, kept);

        const State::Groups groups = groups_of(rows, ends);
        for (const Slot* slot : groups.slots) {
            if (!slot->exists())
                timers_.set(PartReader(slot->key().substr(1)).get_sortable(), slot->key());
        }
        update_entries(rows, groups);
        rows.columns.resize(end_column_);
        rows.columns.push_back(share(column_of(columns::Kind::timestamp, std::move(ends))));
        held_.add(std::move(rows));
    }

    Progress advance(std::span<const Progress> inputs) override {
        move_time_to(inputs.front().time);
        const Time limit = shifted(std::max(inputs.front().time, time()), 1 - grace_);
        Frame rows = held_.release(limit, rows_per_pass(), arena());
        if (rows.row_count > 0) close(std::move(rows));

        const Time done = shifted(std::min(shifted(time(), 1 - grace_), held_.earliest()), -1);
        for (Slot* slot : state_.slots(timers_.take_due(done, rows_per_pass()))) {
            discard(slot->value());
            state_.erase(slot);
        }
        if (timers_.is_due(done)) context_.has_more = true;
        return delayed(inputs.front(), grid_.longest() + grace_);
    }

    Time due() const override { return shifted(held_.earliest(), grace_); }

private:
    columns::Schema held_schema() const {
        columns::Schema schema = with_meta(input().schema);
        schema.push_back({"\1window_end", {columns::Kind::timestamp}});
        return schema;
    }

    std::vector<bool> held_columns() const {
        std::vector<bool> kept = plan().nodes[node_.step.inputs[0]].needed;
        kept.push_back(true);
        return kept;
    }

    State::Groups groups_of(const Frame& rows, const std::vector<Time>& ends) {
        const columns::ColumnPtr keys = keys_of(rows);
        std::vector<std::string_view> entries(rows.row_count);
        std::string prefix;
        for (std::size_t row = 0; row < rows.row_count; ++row) {
            prefix = "r";
            put_sortable(ends[row], &prefix);
            entries[row] = prefixed(prefix, keys->texts[row], arena());
        }
        return state_.group(entries);
    }

    void close(Frame rows) {
        const auto [slots, groups] = groups_of(rows, numbers_in(rows, end_column_));
        reset(slots.size());
        for (std::uint32_t group = 0; group < slots.size(); ++group)
            load(group, slots[group]->value());
        move_time_to(numbers_in(rows, end_column_).back() + grace_);
        store_time();
        yield_with_results(std::move(rows), groups);
    }

    const WindowGrid grid_;
    const std::int64_t grace_;
    const std::size_t end_column_;
    Timers& timers_;
    HeldRows held_;
};

}  // namespace

std::unique_ptr<Stage> make_over_window(const Stage::Setup& setup) {
    return std::make_unique<OverWindowStage>(setup);
}

}  // namespace pabal::streams
