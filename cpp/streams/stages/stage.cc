#include "streams/stages/stage.h"

#include <algorithm>

#include "record/partitioner.h"

namespace pabal::streams {
namespace {

constexpr std::string_view time_key = "c";

}  // namespace

std::string_view prefixed(std::string_view prefix, std::string_view key, columns::Arena* arena) {
    char* const begin = arena->allocate(prefix.size() + key.size());
    return {begin, std::ranges::copy(key, std::ranges::copy(prefix, begin).out).out};
}

std::vector<std::string_view> entry_keys(const columns::Column& keys, columns::Arena* arena) {
    std::vector<std::string_view> all(keys.size);
    for (std::size_t row = 0; row < keys.size; ++row) {
        if (keys.is_valid(row)) all[row] = prefixed("r", keys.texts[row], arena);
    }
    return all;
}

void TaskContext::write(std::size_t topic, std::span<const Record> written) {
    if (written.empty() || error) return;
    has_written = true;
    options.write(topic, written);
}

std::int32_t TaskContext::partition_for(std::size_t topic, std::string_view key) const {
    const std::int32_t count = layout.partitions[topic];
    if (key.data() == nullptr || count == 1) return id.partition % count;
    return record::partition_for_key(as_bytes(key), count).value();
}

std::size_t TaskContext::limit_of(std::size_t topic) const {
    const auto smaller = options.smaller_limits.find(topic);
    return smaller == options.smaller_limits.end() ? options.max_record_bytes : smaller->second;
}

Stage::Stage(const Setup& setup)
    : context_(*setup.context),
      node_(*setup.node),
      own_state_(setup.state),
      schema_(with_meta(node_.shape.schema)) {}

Timers* Stage::add_timers(char space) {
    return &all_timers_.emplace_back(own_state_, arena(), space);
}

std::vector<Slot*> Stage::take_due_slots(Timers* timers, Time time, std::size_t limit) {
    std::vector<std::string_view> keys = timers->take_due(time, limit);
    for (std::string_view& key : keys) key = prefixed("r", key, arena());
    return own_state_->group(keys).slots;
}

Collections* Stage::collections() {
    return collections_ ? &*collections_ : &collections_.emplace(own_state_);
}

columns::Computation Stage::computation(const columns::Expression& expression) const {
    return *columns::Computation::of(expression, with_meta(input().schema), "");
}

EarlierCells Stage::earlier_cells(std::string_view prefix) const {
    EarlierCells earlier{{}, &context_.arena, {}};
    const bool reads_other_stores = node_.store == none || is_one_of<JoinForeign>(node_.step);
    for (std::size_t store = 0; store < plan().stores.size(); ++store) {
        if (!reads_other_stores && node_.store != store) continue;
        const bool has_sides = is_one_of<JoinStreams>(plan().nodes[plan().stores[store].step].step);
        for (const auto& [name, history] : plan().stores[store].history) {
            if (!name.starts_with(prefix)) continue;
            Plan::FieldHistory& all =
                earlier.history[name.substr(has_sides ? name.find('.') + 1 : 0)];
            all.is_added = all.is_added || history.is_added;
            std::ranges::copy(history.definitions, std::back_inserter(all.definitions));
        }
    }
    earlier.report = [this](const std::string& field, const std::string& reason) {
        const Failure failure{
            .step = node_.step.label,
            .field = field,
            .message = reason + "; an earlier version stored this value, which now counts as null"};
        if (!context_.error && plan().on_failure && !plan().on_failure(failure))
            context_.error = text(failure);
    };
    return earlier;
}

Frame Stage::only_needed(Frame rows) const {
    rows.columns.resize(schema_.size());
    for (std::size_t index = 0; index < schema_.size(); ++index) {
        if (!node_.needed[index]) rows.columns[index].reset();
    }
    return rows;
}

void Stage::yield(Frame rows) {
    if (rows.row_count == 0) return;
    rows = only_needed(std::move(rows));
    if (node_.needed[meta::processing_time] && !rows.columns[meta::processing_time])
        rows.columns[meta::processing_time] = times_now(rows.row_count);
    for (std::size_t index = 0; index < schema_.size(); ++index) {
        if (!node_.needed[index] || rows.columns[index]) continue;
        rows.columns[index] = share(columns::nulls(schema_[index].type, rows.row_count));
    }
    counts_.rows += rows.row_count;
    output_.push_back(std::move(rows));
}

columns::ColumnPtr Stage::times_now(std::size_t count) const {
    return share(column_of(columns::Kind::timestamp, std::vector<Time>(count, context_.now)));
}

Frame Stage::deletions(std::vector<std::string_view> keys, std::vector<Time> times) const {
    std::vector<std::int64_t> deleted(keys.size(), 1);
    Frame rows = new_rows(column_of(columns::Kind::bytes, std::move(keys)), std::move(times), {});
    rows.columns[meta::deleted] = share(column_of(columns::Kind::boolean, std::move(deleted)));
    return rows;
}

Frame Stage::finish_pass() {
    for (Timers& timers : all_timers_) timers.store();
    if (collections_ && collections_->clean(most_rows_per_pass)) context_.has_more = true;
    std::vector<Frame> frames = std::exchange(output_, {});
    if (frames.empty()) return {};
    return frames.size() == 1 ? std::move(frames.front()) : columns::concatenate(frames);
}

void Stage::stop(std::string reason) {
    if (!context_.error) context_.error = std::move(reason);
}

Function::Outcome Stage::call(Function& function, const Frame& rows,
                              const columns::Schema& schema) {
    if (context_.error || rows.row_count == 0) return {};
    Function::Outcome outcome = function.call(rows, arena());
    if (outcome.stop_reason) {
        stop(*outcome.stop_reason);
        return {};
    }
    for (const FunctionError& error : outcome.errors) fail(rows, error, schema);
    return outcome;
}

Frame Stage::call_for_updates(Function& function, Frame rows, const columns::Schema& schema,
                              bool has_values) {
    const columns::Rows present = rows_where(rows.row_count, [&](std::uint32_t row) {
        return numbers_in(rows, meta::deleted)[row] == 0;
    });
    const Function::Outcome outcome = call(function, take(rows, present), schema);
    columns::Rows result_of(rows.row_count, columns::no_row);
    for (std::uint32_t result = 0; result < outcome.sources.size(); ++result) {
        result_of[present[outcome.sources[result]]] = result;
    }
    std::vector<bool> has_failed(rows.row_count);
    for (const FunctionError& error : outcome.errors) has_failed[present[error.row]] = true;
    mark_deleted(&rows, [&](std::uint32_t row) { return result_of[row] == columns::no_row; });
    if (has_values) {
        Frame values = take(outcome.values, result_of);
        for (std::size_t index = values.columns.size(); index < node_.shape.schema.size();
             ++index) {
            values.columns.push_back(
                share(columns::nulls(node_.shape.schema[index].type, rows.row_count)));
        }
        rows = with_values(std::move(rows), values.columns);
    }
    if (is_one_of<Call>(node_.step) && input().is_table) return rows;
    return filtered(std::move(rows), [&](std::uint32_t row) { return !has_failed[row]; });
}

std::vector<bool> Stage::needed_or_old() const {
    std::vector<bool> stored = node_.needed;
    stored[meta::value] = true;
    return stored;
}

Frame Stage::with_old_values(Frame rows) {
    const columns::ColumnPtr old = rows.row_count > 0 ? rows.columns[meta::value] : nullptr;
    if (!old) return rows;
    const auto is_old = [&](std::uint32_t row) { return old->is_valid(row); };
    const columns::Rows old_rows = rows_where(rows.row_count, is_old);
    if (old_rows.empty()) return rows;
    const Plan::Node* source = &node_;
    while (!source->step.inputs.empty()) source = &plan().nodes[source->step.inputs[0]];

    std::vector<columns::RowError> errors;
    const Frame both[] = {
        values_of(rows),
        decode_values(std::get<Source>(source->step.action).format, node_.shape.schema,
                      {node_.needed.begin() + meta::count, node_.needed.end()},
                      take(*old, old_rows).texts, arena(), &errors)};
    columns::Rows places(rows.row_count);
    auto next = static_cast<std::uint32_t>(rows.row_count);
    for (std::uint32_t row = 0; row < rows.row_count; ++row)
        places[row] = is_old(row) ? next++ : row;
    for (columns::RowError& error : errors) error.row = old_rows[error.row];
    rows = with_values(std::move(rows), take(columns::concatenate(both), places).columns);
    return without_failed(std::move(rows), errors);
}

Progress Stage::delayed(Progress input, std::int64_t delay) const {
    const Time next = due();
    // Results that are still to come are complete only when the time goes on.
    if (next != end_of_time) input.is_idle = false;
    if (next != end_of_time && next <= input.time) {
        context_.has_more = true;
        input = input.held_at(shifted(next, -1));
    }
    input.last = shifted(input.last, -delay);
    input.time = shifted(input.time, -delay);
    if (input.reach != end_of_time) input.reach = input.time;
    return input;
}

bool InputStage::has_no_partition() const {
    return context_.id.partition >= context_.layout.partitions[node_.topic];
}

Progress InputStage::progress_without_partition() const {
    const bool is_finished = context_.options.stops_at_end;
    const bool closes = is_finished && context_.options.closes_windows;
    return {closes ? end_of_time : no_time, end_of_time, true, !closes, context_.now, is_finished};
}

TimedStage::TimedStage(const Setup& setup) : Stage(setup), state_(*setup.state) {
    if (const auto stored = state_.get(time_key)) time_ = PartReader(*stored).get_signed();
}

void TimedStage::move_time_to(Time time) {
    if (time != end_of_time) time_ = std::max(time_, time);
}

void TimedStage::store_time() {
    std::string value;
    put_signed(time_, &value);
    state_.put(time_key, value);
}

}  // namespace pabal::streams
