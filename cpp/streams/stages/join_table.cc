// Joins a stream with what a table said at the time of each row; see `EarlyVersion` for rows that
// are older than all of it. A row waits until the table has passed its time or is at its end. After
// a start, rows wait for the table's end in any case, because a table is not always written in the
// order of its timestamps.
#include <algorithm>

#include "streams/join_columns.h"
#include "streams/keys.h"
#include "streams/stages/held_rows.h"
#include "streams/stages/table.h"

namespace pabal::streams {
namespace {

class JoinTableStage final : public Stage {
public:
    explicit JoinTableStage(const Setup& setup)
        : Stage(setup),
          join_(action<JoinTable>()),
          table_(static_cast<TableStage&>(*setup.inputs[1])),
          right_columns_(right_columns(node_.step.action, input(0), input(1))),
          right_layout_(table_.layout(wanted_on_right())) {
        table_.expect_reads();
        if (reads_global_table(node_)) {
            maker_ = *KeyMaker::of(join_.key, input());
            return;
        }
        const columns::Schema schema = with_meta(input().schema);
        held_.emplace(
            setup.state, schema,
            std::vector<bool>(node_.needed.begin(), node_.needed.begin() + std::ssize(schema)),
            earlier_cells());
        table_.join_reached(this, no_time);
        if (!held_->empty()) latest_ = held_->earliest();
    }

    void accept(std::size_t side, Frame rows) override {
        if (side == 1) return;
        if (held_) {
            latest_ = std::max(latest_, std::ranges::max(numbers_in(rows, meta::seen)));
            arrival_ = context_.now;
            return held_->add(std::move(rows));
        }
        std::vector<columns::RowError> errors;
        rows.columns.push_back(maker_.keys(rows, KeyUse::join, arena(), &errors));
        if (join_.kind == JoinKind::inner && is_record_key(join_.key))
            maker_.reject_nulls(*rows.columns.back(), &errors);
        rows = without_failed(std::move(rows), errors);
        const columns::ColumnPtr keys = std::move(rows.columns.back());
        rows.columns.pop_back();
        look_up(std::move(rows), *keys);
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress& stream = inputs[0];
        if (!held_) return stream;
        const Progress& table = table_.own_progress();
        const Time limit = limit_of(stream, table);
        Frame rows = held_->release(limit, rows_per_pass(), arena());
        if (rows.row_count > 0) {
            const columns::ColumnPtr keys = rows.columns[meta::key];
            look_up(std::move(rows), *keys);
        }
        if (held_->earliest() < limit) context_.has_more = true;
        is_waiting_ = !table.was_at_end || (!held_->empty() && table.reach != end_of_time);
        const Progress progress = held_->behind(stream);
        // A run that stops at the end keeps all versions until then, for rows in any order.
        if (!context_.options.stops_at_end || (progress.is_finished && held_->empty())) {
            reached_ = std::max(reached_, progress.last_time());
            table_.join_reached(this, reached_);
        }
        return progress;
    }

    Time due() const override { return held_ ? shifted(held_->earliest(), 1) : end_of_time; }
    bool is_waiting() const override { return is_waiting_; }

private:
    std::vector<bool> wanted_on_right() const {
        std::vector<bool> wanted(input(1).schema.size());
        std::size_t output = meta::count + input(0).schema.size();
        for (const std::size_t index : right_columns_) wanted[index] = node_.needed[output++];
        return wanted;
    }

    // Returns the "@seen" below which rows can be looked up.
    Time limit_of(const Progress& stream, const Progress& table) const {
        if (!table.was_at_end) return no_time;
        const std::int64_t wait = join_.wait.to_microseconds();
        if (wait == 0) return table.reach;
        // While the stream is silent, the clock measures how long its rows have waited.
        const Time waited = stream.reach == end_of_time && !stream.is_finished
                                ? shifted(latest_, context_.now - arrival_)
                                : no_time;
        const Time time = std::max(stream.time, waited);
        return shifted(std::max(table.time, std::min(table.reach, time)), -wait);
    }

    // Returns the earliest time for which a row with this "@seen" is sure to find its version.
    Time horizon(Time seen) {
        const Task::Options& options = context_.options;
        if (options.stops_at_end && options.is_first_start) return no_time;
        if (options.stops_at_end) seen = first_seen_ = std::min(first_seen_, seen);
        return table_.horizon(std::max(seen, reached_));
    }

    void look_up(Frame rows, const columns::Column& keys) {
        const std::vector<TableStage::Version> newest = table_.newest(keys);
        RowReader reader(&right_layout_, arena());
        columns::Rows late;
        columns::Rows doubtful;  // Their keys may have been deleted since, and forgotten.
        const columns::Rows kept = rows_where(rows.row_count, [&](std::uint32_t row) {
            const Time at = numbers_in(rows, meta::timestamp)[row];
            // Older versions may or may not be gone, and the result must not depend on that.
            const Time time = std::max(at, horizon(numbers_in(rows, meta::seen)[row]));
            const TableStage::Version version =
                table_.as_of(keys.texts[row], newest[row], time, arena()).unless_marked(marks_);
            const bool is_doubtful = !version.exists && time > at;
            if ((version.exists && version.time > at && !version.is_first) ||
                (is_doubtful && join_.kind == JoinKind::inner)) {
                late.push_back(row);
                return false;
            }
            if (!version.exists && join_.kind == JoinKind::inner) return false;
            if (is_doubtful) doubtful.push_back(row);
            reader.read_row(version.cells);
            return true;
        });
        drop(Drop::late, rows, late);
        drop(Drop::partly_late, rows, doubtful);
        count(Drop::unmatched, rows.row_count - kept.size() - late.size());
        if (kept.size() < rows.row_count) rows = take(rows, kept);
        const Frame right = std::move(reader).finish();
        for (const std::size_t index : right_columns_) rows.columns.push_back(right.columns[index]);
        yield(std::move(rows));
    }

    const JoinTable& join_;
    TableStage& table_;
    const std::vector<std::size_t> right_columns_;
    const RowLayout right_layout_;
    const FailureMarks marks_{node_.step.checks, 1};
    KeyMaker maker_;                // For a global table, which needs no repartitioning.
    std::optional<HeldRows> held_;  // For the others.
    bool is_waiting_ = true;
    Time reached_ = no_time;         // What the table was told last.
    Time first_seen_ = end_of_time;  // The smallest "@seen" of this run.
    Time latest_ = no_time;  // The greatest "@seen" of the held rows, and when the last one came.
    Time arrival_ = context_.started;
};

}  // namespace

std::unique_ptr<Stage> make_join_table(const Stage::Setup& setup) {
    return std::make_unique<JoinTableStage>(setup);
}

}  // namespace pabal::streams
