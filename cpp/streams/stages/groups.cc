#include "streams/stages/groups.h"

#include <algorithm>

#include "columns/append.h"
#include "columns/binary.h"

namespace pabal::streams {
namespace {

bool keeps_end(const Aggregation& aggregation) {
    return aggregation.function.starts_with("first") || aggregation.function.starts_with("last");
}

void name_aggregate(const Aggregation& aggregation, std::span<columns::RowError> errors) {
    for (columns::RowError& error : errors)
        error.message = "cannot compute '" + aggregation.name + "': " + error.message;
}

}  // namespace

GroupingStage::GroupingStage(const Setup& setup)
    : TimedStage(setup), aggregate_(*aggregate_of(node_.step)) {
    if (is_over()) maker_ = *KeyMaker::of(aggregate_.key, input());
    for (const Aggregation& aggregation : aggregate_.aggregations) add_accumulator(aggregation);
    if (counts_rows_) tags_.add("\1rows", "len()");
    for (std::size_t field = 0; field < accumulators_.size(); ++field) {
        const Aggregation& aggregation = aggregate_.aggregations[field];
        if (!collected_.contains(field)) {
            add_kept_values(field);
        } else if (aggregation.function == "n_unique") {
            collected_earlier_[tags_.size()] = collected_[field];
            tags_.add(aggregation.name, definition_of(aggregation, accumulators_[field]->type()));
        }
    }
}

void GroupingStage::add_accumulator(const Aggregation& aggregation) {
    columns::Type type;
    if (aggregation.argument)
        type = arguments_.emplace_back(computation(*aggregation.argument)).type();
    auto collector =
        *columns::Collector::of(aggregation.function, type, aggregation.options, changes_);
    const char* form = collector ? " in items" : "";
    if (collector) {
        auto values = std::make_unique<CollectedValues>(
            std::move(collector), changes_ != columns::Changes::added, collections(), arena());
        collected_[accumulators_.size()] = values.get();
        accumulators_.push_back(std::move(values));
    } else {
        accumulators_.push_back(*columns::Accumulator::of(aggregation.function, type));
    }
    tags_.add(aggregation.name, definition_of(aggregation, accumulators_.back()->type()) + form);
}

void GroupingStage::add_kept_values(std::size_t field) {
    const Aggregation& aggregation = aggregate_.aggregations[field];
    if (!keeps_end(aggregation) && aggregation.function != "min" && aggregation.function != "max")
        return;
    const columns::Type type = accumulators_[field]->type();
    if (as_stored(type) != type) kept_values_[field] = {field, as_stored(type), nulls(type, 0)};
    const std::size_t type_at = definition_of(aggregation, type).size() - stored_text(type).size();
    for (const std::string& definition : earlier_.history[aggregation.name].definitions) {
        const auto stored =
            columns::stored_type(definition.substr(std::min(type_at, definition.size())));
        if (!stored) continue;
        kept_values_[tags_.size()] = {field, *stored, {}};
        tags_.add(aggregation.name, definition);
    }
}

// See accumulator_choices.cc for the forms of these cells.
void GroupingStage::merge_kept_value(std::uint32_t group, std::size_t tag, std::string_view cell) {
    if (cell.empty()) return;
    auto& [field, stored_type, scratch] = kept_values_.at(tag);
    const Aggregation& aggregation = aggregate_.aggregations[field];
    columns::Accumulator& accumulator = *accumulators_[field];
    const bool has_place = keeps_end(aggregation);
    PartReader parts(cell);
    for (int part = 0; has_place && part < 3; ++part) parts.get_signed();
    std::string partial(cell.substr(0, cell.size() - parts.remaining_bytes()));
    const std::string value = has_place ? std::string(parts.get_sized()) : '\1' + std::string(cell);

    const columns::Field result{aggregation.name, accumulator.type()};
    if (tag == field) {
        truncate(0, &scratch);
        if (read_value(value, &scratch) && is_well_spelled(scratch, result.type, 0, 1))
            return accumulator.merge(group, cell);
    }
    columns::Column stored = nulls(stored_type, 0);
    read_value(value, &stored);
    const std::string converted = converted_value(stored, 0, stored_type, result, earlier_.report);
    if (has_place) put_sized(converted, &partial);
    accumulator.merge(group, has_place ? partial.append(parts.rest()) : converted.substr(1));
}

Frame GroupingStage::with_arguments(Frame rows) {
    std::vector<columns::RowError> errors;
    auto argument = arguments_.begin();
    for (std::size_t field = 0; field < accumulators_.size(); ++field) {
        const Aggregation& aggregation = aggregate_.aggregations[field];
        if (!aggregation.argument) continue;
        rows.columns.push_back((argument++)->evaluate(rows, arena(), &errors));
        const std::size_t error_count = errors.size();
        accumulators_[field]->check(*rows.columns.back(), &errors);
        name_aggregate(aggregation, std::span(errors).subspan(error_count));
    }
    return without_failed(std::move(rows), errors);
}

columns::Schema GroupingStage::argument_schema() const {
    columns::Schema schema;
    for (const columns::Computation& argument : arguments_)
        schema.push_back({"\1argument " + std::to_string(schema.size()), argument.type()});
    return schema;
}

Frame GroupingStage::without_bad_keys(Frame rows) {
    if (!is_over()) return rows;
    std::vector<columns::RowError> errors;
    maker_.reject_nulls(*maker_.keys(rows, KeyUse::group, arena(), &errors), &errors);
    return without_failed(std::move(rows), errors);
}

columns::ColumnPtr GroupingStage::keys_of(const Frame& rows) {
    std::vector<columns::RowError> ignored;  // Those rows have failed before.
    return maker_.keys(rows, KeyUse::group, arena(), &ignored);
}

void GroupingStage::reset(std::size_t group_count) {
    for (const auto& accumulator : accumulators_) accumulator->reset(group_count);
    if (aggregate_.fold) folded_.assign(group_count, {});
    latest_.assign(group_count, no_time);
    if (counts_rows_) row_counts_.assign(group_count, 0);
}

// A partial result is the greatest timestamp, and then the cells or the state of the fold.
void GroupingStage::load(std::uint32_t group, std::string_view partial) {
    if (partial.empty()) return;
    PartReader parts(partial);
    latest_[group] = std::max(latest_[group], parts.get_signed());
    if (aggregate_.fold) {
        folded_[group].state = parts.rest();
        return;
    }
    std::optional<std::int64_t> row_count;
    tags_.for_each(parts.rest(), [&](std::size_t field, std::string_view cell) {
        if (kept_values_.contains(field)) return merge_kept_value(group, field, cell);
        if (field < accumulators_.size()) return accumulators_[field]->merge(group, cell);
        if (collected_earlier_.contains(field))
            return collected_earlier_[field]->merge_earlier(group, cell);
        row_count = PartReader(cell).get_signed();
    });
    if (!counts_rows_) return;
    std::optional<std::int64_t>& total = row_counts_[group];
    total = total && row_count ? std::optional(*total + *row_count) : std::nullopt;
}

std::string_view GroupingStage::save(std::uint32_t group) {
    if (aggregate_.fold && !folded_[group].state) return {};
    partial_.clear();
    put_signed(latest_[group], &partial_);
    if (aggregate_.fold) partial_ += *folded_[group].state;
    for (std::size_t field = 0; field < accumulators_.size(); ++field) {
        cell_.clear();
        accumulators_[field]->save(group, &cell_);
        tags_.put(field, cell_, &partial_);
    }
    if (counts_rows_ && row_counts_[group]) {
        cell_.clear();
        put_signed(*row_counts_[group], &cell_);
        tags_.put(accumulators_.size(), cell_, &partial_);
    }
    return partial_;
}

std::string_view GroupingStage::save_running(std::uint32_t group) {
    const std::string_view partial = save(group);
    for (const auto& [field, values] : collected_) values->finish_next();
    return partial;
}

void GroupingStage::discard(std::string_view partial) {
    if (collected_.empty()) return;
    PartReader parts(partial);
    parts.get_signed();
    tags_.for_each(parts.rest(), [&](std::size_t field, std::string_view cell) {
        if (collected_.contains(field)) Collection(collections(), cell).discard();
    });
}

void GroupingStage::add(const Frame& rows, const columns::Rows& groups) {
    const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
    for (std::size_t row = 0; row < rows.row_count; ++row) {
        if (groups[row] != columns::no_row)
            latest_[groups[row]] = std::max(latest_[groups[row]], times[row]);
    }
    if (aggregate_.fold) return fold(rows, groups);
    std::vector<std::int64_t> weights;
    for (std::size_t row = 0; changes_ != columns::Changes::added && row < rows.row_count; ++row) {
        weights.push_back(numbers_in(rows, meta::deleted)[row] != 0 ? -1 : 1);
        if (counts_rows_ && groups[row] != columns::no_row && row_counts_[groups[row]])
            *row_counts_[groups[row]] += weights.back();
    }
    columns::Accumulator::Input batch{
        nullptr, groups, times, numbers_in(rows, meta::partition), numbers_in(rows, meta::offset),
        weights};
    if (rows.columns[meta::item]) batch.items = rows.columns[meta::item]->texts;
    std::size_t argument = rows.columns.size() - arguments_.size();
    for (std::size_t field = 0; field < accumulators_.size(); ++field) {
        const bool has_argument = aggregate_.aggregations[field].argument.has_value();
        batch.values = has_argument ? rows.columns[argument++].get() : nullptr;
        accumulators_[field]->add(batch);
    }
}

void GroupingStage::fold(const Frame& rows, const columns::Rows& groups) {
    columns::Rows kept;
    columns::Rows group_of_row;
    columns::Rows row_of_group(folded_.size(), columns::no_row);
    for (std::uint32_t row = 0; row < rows.row_count; ++row) {
        if (groups[row] == columns::no_row) continue;
        kept.push_back(row);
        group_of_row.push_back(groups[row]);
        row_of_group[groups[row]] = row;
    }
    if (kept.empty() || context_.error) return;
    const Frame given = take(rows, kept);
    const Frame keys =
        decode_keys(node_.shape.key, take(*rows.columns[meta::key], row_of_group), arena());
    const auto outcome =
        aggregate_.fold->function->call(given, group_of_row, keys, &folded_, no_time, arena());
    if (outcome.stop_reason) return stop(*outcome.stop_reason);
    for (const FunctionError& error : outcome.errors) fail(given, error, input().schema);
}

void GroupingStage::begin(std::uint32_t group) {
    if (counts_rows_) latest_[group] = std::max(latest_[group], time());
}

void GroupingStage::remove(Slot* slot, std::uint32_t group) {
    state_.erase(slot);
    move_time_to(latest_[group]);
    store_time();
}

void GroupingStage::update_entries(const Frame& rows, const State::Groups& entries) {
    const auto& [slots, groups] = entries;
    reset(slots.size());
    for (std::uint32_t group = 0; group < slots.size(); ++group) {
        if (slots[group]->exists()) {
            load(group, slots[group]->value());
        } else {
            begin(group);
        }
    }
    add(rows, groups);
    for (std::uint32_t group = 0; group < slots.size(); ++group) {
        const std::string_view partial = save(group);
        if (!partial.empty()) state_.put(slots[group], partial);
    }
}

std::vector<columns::ColumnPtr> GroupingStage::finish(std::vector<columns::RowError>* failures) {
    std::vector<columns::ColumnPtr> results;
    for (std::size_t field = 0; field < accumulators_.size(); ++field) {
        const std::size_t failure_count = failures->size();
        results.push_back(share(accumulators_[field]->finish(arena(), failures)));
        name_aggregate(aggregate_.aggregations[field], std::span(*failures).subspan(failure_count));
    }
    if (!aggregate_.fold) return results;
    const Fold& fold = *aggregate_.fold;
    std::vector<std::string_view> states;
    const bool is_text = fold.format == columns::Format::plain &&
                         (fold.schema[0].type.kind == columns::Kind::text ||
                          fold.schema[0].type.kind == columns::Kind::bytes);
    for (const auto& one : folded_) {
        // After a zero byte, the function keeps what columns do not hold, such as a time's zone.
        const std::string_view state = one.state ? std::string_view(*one.state) : "";
        states.push_back(arena()->copy(is_text ? state : state.substr(0, state.find('\0'))));
    }
    const std::vector<bool> all(fold.schema.size(), true);
    return decode_values(fold.format, fold.schema, all, states, arena(), failures).columns;
}

void GroupingStage::yield_results(std::vector<std::string_view> keys, std::vector<Time> times,
                                  std::vector<std::vector<Time>> bounds) {
    if (keys.empty()) return;
    columns::Column key_column = column_of(columns::Kind::bytes, std::move(keys));
    std::vector<columns::ColumnPtr> values =
        decode_keys(node_.shape.key, key_column, arena()).columns;
    for (auto& bound : bounds)
        values.push_back(share(column_of(columns::Kind::timestamp, std::move(bound))));
    std::vector<columns::RowError> failures;
    for (columns::ColumnPtr& result : finish(&failures)) values.push_back(std::move(result));
    Frame rows = new_rows(std::move(key_column), std::move(times), values);
    if (counts_rows_) {
        rows.columns[meta::deleted] =
            share(columns::nulls({columns::Kind::boolean}, rows.row_count));
        mark_deleted(&rows, [&](std::uint32_t group) { return is_empty(group); });
    }
    yield(without_failed(std::move(rows), failures, node_.shape.schema));
}

void GroupingStage::yield_with_results(Frame rows, const columns::Rows& groups) {
    std::vector<columns::RowError> failures;
    rows.columns.resize(meta::count + input().schema.size());
    // Rows that have waited are sorted, so later steps need no grace for them.
    if (goes_by_time(aggregate_.window)) rows.columns[meta::seen] = rows.columns[meta::timestamp];
    for (const columns::ColumnPtr& result : finish(&failures))
        rows.columns.push_back(share(take(*result, groups)));
    std::ranges::stable_sort(failures, {}, &columns::RowError::row);
    std::vector<columns::RowError> errors;
    for (std::uint32_t row = 0; row < rows.row_count && !failures.empty(); ++row) {
        const auto found =
            std::ranges::lower_bound(failures, groups[row], {}, &columns::RowError::row);
        if (found != failures.end() && found->row == groups[row])
            errors.push_back({row, found->field, found->message});
    }
    yield(without_failed(std::move(rows), errors));
}

}  // namespace pabal::streams
