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
          timers_(*add_timers()),
          held_(&state_, with_meta(input().schema), plan().nodes[node_.step.inputs[0]].needed,
                earlier_cells(), meta::timestamp) {
        state_.expect_reads();  // Each entry is read when its window closes.
    }

    void accept(std::size_t, Frame given) override {
        Frame rows = with_arguments(without_bad_keys(std::move(given)));
        const std::vector<Time> ends = ends_of(rows);
        columns::Rows late;
        const columns::Rows kept = rows_where(rows.row_count, [&](std::uint32_t row) {
            const Time now = std::max(numbers_in(rows, meta::seen)[row], time());
            if (ends[row] + grace_ <= now) late.push_back(row);
            return ends[row] + grace_ > now;
        });
        drop(Drop::late, rows, late);
        if (!late.empty()) rows = take(rows, kept);

        const State::Groups groups = groups_of(rows);
        for (const Slot* slot : groups.slots) {
            if (!slot->exists())
                timers_.set(PartReader(slot->key().substr(1)).get_sortable(), slot->key());
        }
        update_entries(rows, groups);
        held_.add(std::move(rows));
    }

    Progress advance(std::span<const Progress> inputs) override {
        move_time_to(inputs.front().time);
        const Time limit = start_at(shifted(std::max(inputs.front().time, time()), -grace_));
        Frame rows = held_.release(limit, rows_per_pass(), arena());
        if (rows.row_count > 0) close(std::move(rows));

        const Time done = std::min(shifted(time(), -grace_), held_.earliest());
        for (Slot* slot : state_.slots(timers_.take_due(done, rows_per_pass()))) {
            discard(slot->value());
            state_.erase(slot);
        }
        if (timers_.is_due(done)) context_.has_more = true;
        Progress progress = delayed(inputs.front(), grace_);
        for (Time* one : {&progress.time, &progress.reach, &progress.last}) *one = start_at(*one);
        return progress;
    }

    Time due() const override {
        return held_.empty() ? end_of_time : grid_.pane_of(held_.earliest()).end + grace_;
    }

private:
    Time start_at(Time time) const {
        return time == no_time || time == end_of_time ? time : grid_.pane_of(time).start;
    }

    std::vector<Time> ends_of(const Frame& rows) const {
        std::vector<Time> ends = numbers_in(rows, meta::timestamp);
        WindowGrid::Pane window;
        for (Time& at : ends) {
            if (at < window.start || at >= window.end) window = grid_.pane_of(at);
            at = window.end;
        }
        return ends;
    }

    State::Groups groups_of(const Frame& rows) {
        const columns::ColumnPtr keys = keys_of(rows);
        const std::vector<Time> ends = ends_of(rows);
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
        const auto [slots, groups] = groups_of(rows);
        reset(slots.size());
        for (std::uint32_t group = 0; group < slots.size(); ++group)
            load(group, slots[group]->value());
        move_time_to(grid_.pane_of(numbers_in(rows, meta::timestamp).back()).end + grace_);
        store_time();
        yield_with_results(std::move(rows), groups);
    }

    const WindowGrid grid_;
    const std::int64_t grace_;
    Timers& timers_;
    HeldRows held_;
};

}  // namespace

std::unique_ptr<Stage> make_over_window(const Stage::Setup& setup) {
    return std::make_unique<OverWindowStage>(setup);
}

}  // namespace pabal::streams
