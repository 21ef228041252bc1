// Aggregates over the rows of a key up to each row: all of them, the last few, or those of a
// sliding window. The state has an entry 'r' + key with a running partial result, and with a queue
// of the arguments that will have to be taken out of it again. So a row costs the same however long
// the window is, unless its result reads all values, as a median does.
#include <algorithm>

#include "streams/keys.h"
#include "streams/stages/groups.h"
#include "streams/stages/held_rows.h"

namespace pabal::streams {
namespace {

struct Run {
    Slot* slot;
    std::int64_t count;  // Of the rows so far.
    // Of a sliding window: the time up to which the queue is in `partial`, and that of its last
    // row.
    Time entered;
    Time newest;
    Collection queue;  // By time and number.
    std::string_view partial;
};

class RollingBase : public GroupingStage {
public:
    explicit RollingBase(const Setup& setup) : GroupingStage(setup), layout_(layout_of_moves()) {}

protected:
    // The rows that enter and leave the partial results, each at a step that gives one result.
    struct Moves {
        RowReader reader;
        columns::Rows steps;
        std::vector<std::int64_t> is_leaving;
    };

    std::vector<Run> read_runs(std::span<Slot* const> slots) {
        std::vector<Run> runs;
        for (Slot* slot : slots) {
            PartReader parts(arena()->copy(slot->value()));
            runs.push_back({slot, parts.get_signed(), parts.get_signed(), parts.get_signed(),
                            Collection(collections(), parts.get_sized()), parts.rest()});
            if (!slot->exists()) runs.back().entered = runs.back().newest = no_time;
        }
        return runs;
    }

    void write_runs(std::span<const Run> runs) {
        std::string value;
        std::string queue;
        for (const Run& run : runs) {
            value.clear();
            queue.clear();
            run.queue.write(&queue);
            for (const std::int64_t part : {run.count, run.entered, run.newest})
                put_signed(part, &value);
            put_sized(queue, &value);
            state_.put(run.slot, value += run.partial);
        }
    }

    // Returns what the accumulators read of the result of `with_arguments`.
    Frame only_arguments(const Frame& rows) const {
        const auto first = rows.columns.end() - std::ssize(argument_schema());
        Frame result = with_values(rows, {first, rows.columns.end()});
        if (!result.columns[meta::item])
            result.columns[meta::item] =
                share(columns::nulls({columns::Kind::bytes}, rows.row_count));
        return result;
    }

    std::string_view cells_of(const Frame& arguments, std::uint32_t row) {
        cells_.clear();
        layout_.write_row(arguments, row, &cells_);
        return cells_;
    }

    static std::string item_at(Time time, std::int64_t number) {
        std::string item;
        put_sortable(time, &item);
        put_sortable(number, &item);
        return item;
    }

    Moves no_moves() const { return {RowReader(&layout_), {}, {}}; }

    void move(std::string_view cells, std::size_t step, bool is_leaving, Moves* moves) {
        moves->reader.read_row(arena()->copy(cells));
        moves->steps.push_back(static_cast<std::uint32_t>(step));
        moves->is_leaving.push_back(is_leaving ? 1 : 0);
    }

    void apply(Moves moves, std::span<const std::uint32_t> run_of_step, std::span<Run> runs) {
        Frame rows = std::move(moves.reader).finish();
        rows.columns[meta::deleted] =
            share(column_of(columns::Kind::boolean, std::move(moves.is_leaving)));
        apply(rows, moves.steps, run_of_step, runs);
    }

    // Makes a group of each step.
    void apply(const Frame& rows, const columns::Rows& steps,
               std::span<const std::uint32_t> run_of_step, std::span<Run> runs) {
        reset(run_of_step.size());
        add(rows, steps);
        for (std::uint32_t step = 0; step < run_of_step.size(); ++step) {
            Run& run = runs[run_of_step[step]];
            load(step, run.partial);
            run.partial = arena()->copy(save_running(step));
        }
        write_runs(runs);
    }

private:
    RowLayout layout_of_moves() const {
        const columns::Schema schema = with_meta(argument_schema());
        std::vector<bool> kept(schema.size(), true);
        std::fill_n(kept.begin(), meta::count, false);
        for (const std::size_t place : {meta::timestamp, meta::partition, meta::offset, meta::item})
            kept[place] = true;
        return {schema, kept, earlier_cells()};
    }

    const RowLayout layout_;
    std::string cells_;
};

// Takes the rows in the order in which they come.
class RunningStage final : public RollingBase {
public:
    using RollingBase::RollingBase;

    void accept(std::size_t, Frame given) override {
        Frame rows = with_arguments(without_bad_keys(std::move(given)));
        const auto [slots, run_of_row] = state_.group(entry_keys(*keys_of(rows), arena()));
        std::vector<Run> runs = read_runs(slots);
        std::vector<std::int64_t> numbers;
        for (const std::uint32_t run : run_of_row) numbers.push_back(runs[run].count++);

        // The numbers take the place of the times, so that "first" and "last" go by them.
        Frame arguments = only_arguments(rows);
        arguments.columns[meta::timestamp] = share(column_of(columns::Kind::timestamp, numbers));
        arguments.columns[meta::partition] = arguments.columns[meta::offset] =
            share(columns::nulls({columns::Kind::integer}, rows.row_count));
        const columns::Rows steps = rows_where(rows.row_count, [](std::uint32_t) { return true; });
        if (aggregate_.window.kind == Window::Kind::none) {
            apply(arguments, steps, run_of_row, runs);
        } else {
            Moves moves = no_moves();
            for (const std::uint32_t row : steps)
                shift(cells_of(arguments, row), numbers[row], row, &runs[run_of_row[row]], &moves);
            apply(std::move(moves), run_of_row, runs);
        }
        yield_with_results(std::move(rows), steps);
    }

private:
    void shift(std::string_view cells, std::int64_t number, std::size_t step, Run* run,
               Moves* moves) {
        move(cells, step, false, moves);
        const std::string oldest = item_at(0, number - aggregate_.window.row_count);
        if (const auto leaving = run->queue.get(oldest)) {
            move(*leaving, step, true, moves);
            run->queue.erase(oldest);
        }
        run->queue.put(item_at(0, number), cells);
    }
};

// A row joins the queue when it comes, and is held until no earlier one can follow. Its window ends
// at its time, and so has all rows with that time. A timer removes the entry of a silent key.
class SlidingStage final : public RollingBase {
public:
    explicit SlidingStage(const Setup& setup)
        : RollingBase(setup),
          size_(aggregate_.window.size.to_microseconds()),
          grace_(aggregate_.window.grace.to_microseconds()),
          timers_(*add_timers()),
          held_(&state_, with_meta(input().schema), held_columns(), earlier_cells(),
                meta::timestamp) {
        state_.expect_reads();  // Each key is read when its rows leave the window.
    }

    void accept(std::size_t, Frame given) override {
        Frame rows = without_late(with_arguments(without_bad_keys(std::move(given))), grace_);
        const auto [slots, run_of_row] = state_.group(entry_keys(*keys_of(rows), arena()));
        std::vector<Run> runs = read_runs(slots);
        const Frame arguments = only_arguments(rows);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            Run& run = runs[run_of_row[row]];
            const Time at = numbers_in(rows, meta::timestamp)[row];
            if (run.newest == no_time) timers_.set(at + size_ + grace_, run.slot->key());
            run.newest = std::max(run.newest, at);
            run.queue.put(item_at(at, run.count++), cells_of(arguments, row));
        }
        write_runs(runs);
        rows.columns.resize(meta::count + input().schema.size());
        held_.add(std::move(rows));
    }

    Progress advance(std::span<const Progress> inputs) override {
        move_time_to(inputs.front().time);
        const Time limit = shifted(std::max(inputs.front().time, time()), -grace_);
        Frame rows = held_.release(limit, rows_per_pass(), arena());
        if (rows.row_count > 0) close(std::move(rows));
        remove_silent_keys();
        return delayed(inputs.front(), grace_);
    }

    Time due() const override { return shifted(held_.earliest(), grace_ + 1); }

private:
    std::vector<bool> held_columns() const {
        std::vector<bool> kept = plan().nodes[node_.step.inputs[0]].needed;
        if (!is_over()) std::fill(kept.begin() + meta::headers, kept.end(), false);
        return kept;
    }

    void close(Frame rows) {
        const columns::ColumnPtr keys = keys_of(rows);
        const auto [slots, run_of_row] = state_.group(entry_keys(*keys, arena()));
        std::vector<Run> runs = read_runs(slots);
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        Moves moves = no_moves();
        columns::Rows run_of_step;
        columns::Rows row_of_step;
        columns::Rows step_of_row;
        columns::Rows last_step(runs.size(), columns::no_row);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const std::uint32_t run = run_of_row[row];
            if (times[row] > runs[run].entered ||
                (is_over() && last_step[run] == columns::no_row)) {
                last_step[run] = static_cast<std::uint32_t>(run_of_step.size());
                slide(times[row], last_step[run], &runs[run], &moves);
                run_of_step.push_back(run);
                row_of_step.push_back(row);
            }
            step_of_row.push_back(last_step[run]);
        }
        apply(std::move(moves), run_of_step, runs);
        move_time_to(times.back() + grace_ + 1);
        store_time();
        if (is_over()) return yield_with_results(std::move(rows), step_of_row);

        const std::vector<Time> ends = take(*rows.columns[meta::timestamp], row_of_step).integers;
        std::vector<Time> starts = ends;
        for (Time& start : starts) start -= size_;
        yield_results(take(*keys, row_of_step).texts, ends, {starts, ends});
    }

    void slide(Time end, std::size_t step, Run* run, Moves* moves) {
        if (end <= run->entered) return;
        const auto time_in = [](std::string_view item) { return PartReader(item).get_sortable(); };
        run->queue.scan(item_at(run->entered, INT64_MAX),
                        [&](std::string_view item, std::string_view cells) {
                            if (time_in(item) <= end) move(cells, step, false, moves);
                            return time_in(item) <= end;
                        });
        run->entered = end;
        run->queue.erase_while([&](std::string_view item, std::string_view cells) {
            if (time_in(item) <= end - size_) move(cells, step, true, moves);
            return time_in(item) <= end - size_;
        });
    }

    void remove_silent_keys() {
        const Time limit = std::min(time(), shifted(held_.earliest(), -1));
        for (Run& run : read_runs(state_.group(timers_.take_due(limit, rows_per_pass())).slots)) {
            if (!run.slot->exists()) continue;
            if (const Time end = run.newest + size_ + grace_; end > limit) {
                timers_.set(end, run.slot->key());
                continue;
            }
            run.queue.discard();
            discard(run.partial);
            state_.erase(run.slot);
            store_time();
        }
        if (timers_.is_due(limit)) context_.has_more = true;
    }

    const std::int64_t size_;
    const std::int64_t grace_;
    Timers& timers_;
    HeldRows held_;
};

}  // namespace

std::unique_ptr<Stage> make_running(const Stage::Setup& setup) {
    return std::make_unique<RunningStage>(setup);
}

std::unique_ptr<Stage> make_sliding(const Stage::Setup& setup) {
    return std::make_unique<SlidingStage>(setup);
}

}  // namespace pabal::streams
