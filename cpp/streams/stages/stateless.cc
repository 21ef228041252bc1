// The steps that compute their rows from the current batch alone.
#include <algorithm>

#include "streams/keys.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

// Returns for each column of `to` its index in `from`, or `none`.
std::vector<std::size_t> same_names(const Shape& to, const Shape& from) {
    const columns::Schema schema = with_meta(from.schema);
    std::vector<std::size_t> indexes;
    for (const columns::Field& field : with_meta(to.schema)) {
        const auto found = std::ranges::find(schema, field.name, &columns::Field::name);
        indexes.push_back(found == schema.end() ? none
                                                : static_cast<std::size_t>(found - schema.begin()));
    }
    return indexes;
}

Frame rearranged(const Frame& rows, const std::vector<std::size_t>& indexes) {
    Frame result{rows.row_count, {}};
    for (const std::size_t index : indexes) {
        result.columns.push_back(index == none ? nullptr : rows.columns[index]);
    }
    return result;
}

class SelectStage final : public Stage {
public:
    explicit SelectStage(const Setup& setup)
        : Stage(setup), sources_(same_names(node_.shape, input())) {
        const columns::Schema schema = with_meta(node_.shape.schema);
        for (const auto& [name, expression] : action<Select>().columns) {
            const std::size_t index = *find_field(schema, name, "");
            sources_[index] = none;
            if (!node_.needed[index]) continue;
            // Computed columns are appended to the input.
            sources_[index] = meta::count + input().schema.size() + computations_.size();
            computations_.push_back(computation(expression));
        }
    }

    void accept(std::size_t, Frame rows) override {
        std::vector<columns::RowError> errors;
        for (const auto& one : computations_)
            rows.columns.push_back(one.evaluate(rows, arena(), &errors));
        yield(rearranged(with_failed_deleted(std::move(rows), std::move(errors)), sources_));
    }

private:
    std::vector<std::size_t> sources_;
    std::vector<columns::Computation> computations_;
};

class FilterStage final : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame rows) override {
        std::vector<columns::RowError> errors;
        rows.columns.push_back(condition_.evaluate(rows, arena(), &errors));
        rows = with_failed_deleted(std::move(rows), std::move(errors));
        const columns::ColumnPtr condition = rows.columns.back();
        const auto is_met = [&](std::uint32_t row) {
            return condition->is_valid(row) && condition->integers[row] != 0;
        };
        if (input().is_table) {
            mark_deleted(&rows, [&](std::uint32_t row) { return !is_met(row); });
            return yield(std::move(rows));
        }
        const columns::ColumnPtr deleted =
            input().has_deletions ? rows.columns[meta::deleted] : nullptr;
        yield(filtered(only_needed(std::move(rows)), [&](std::uint32_t row) {
            return is_met(row) || (deleted && deleted->integers[row] != 0);
        }));
    }

private:
    const columns::Computation condition_ = computation(action<Filter>().condition);
};

class ExplodeStage final : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame rows) override {
        const columns::ColumnPtr lists = std::move(rows.columns[column_]);
        columns::Rows sources;
        columns::Rows items;
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            for (auto item = lists->offsets[row]; item < lists->offsets[row + 1]; ++item) {
                sources.push_back(row);
                items.push_back(item);
            }
        }
        const columns::ColumnPtr before = rows.columns[meta::item];
        Frame result = take(only_needed(std::move(rows)), sources);
        if (node_.needed[meta::item])
            result.columns[meta::item] = numbered_items(before.get(), sources, arena());
        result.columns[column_] = share(take(lists->children.front(), items));
        yield(std::move(result));
    }

private:
    const std::size_t column_ =
        meta::count + *find_field(input().schema, action<Explode>().column, "");
};

class MergeStage final : public Stage {
public:
    explicit MergeStage(const Setup& setup) : Stage(setup) {
        for (std::size_t side = 0; side < setup.inputs.size(); ++side) {
            sources_.push_back(same_names(node_.shape, input(side)));
        }
    }

    void accept(std::size_t side, Frame rows) override {
        if (node_.shape.is_table)
            rows.columns[meta::key] = keys_with_side(*rows.columns[meta::key], side);
        yield(rearranged(rows, sources_[side]));
    }
    Progress advance(std::span<const Progress> inputs) override {
        return watermark_.combine(inputs);
    }

private:
    columns::ColumnPtr keys_with_side(columns::Column keys, std::size_t side) {
        keys.kind = node_.shape.key.front().type.kind;
        std::vector<std::int64_t> sides(keys.size, static_cast<std::int64_t>(side));
        const Frame parts{
            sides.size(),
            {share(std::move(keys)), share(column_of(columns::Kind::integer, std::move(sides)))}};
        return share(columns::encode_keys(node_.shape.key, parts, arena()));
    }

    std::vector<std::vector<std::size_t>> sources_;  // By side.
    Watermark watermark_{plan().beat};
};

class WithKeyStage final : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame rows) override {
        const WithKey& with_key = action<WithKey>();
        std::vector<columns::RowError> errors;
        const columns::ColumnPtr keys = maker_.keys(rows, with_key.use, arena(), &errors);
        if (with_key.rejects_nulls) maker_.reject_nulls(*keys, &errors);
        rows.columns[meta::key] = keys;
        yield(with_failed_deleted(std::move(rows), std::move(errors)));
    }

private:
    const KeyMaker maker_ = *KeyMaker::of(action<WithKey>().key, input());
};

class ToStreamStage final : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame rows) override {
        if (!may_delete(input())) return yield(std::move(rows));
        const columns::ColumnPtr deleted = rows.columns[meta::deleted];
        yield(filtered(only_needed(std::move(rows)),
                       [&](std::uint32_t row) { return deleted->integers[row] == 0; }));
    }
};

class CallStage final : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame rows) override {
        Function& function = *action<Call>().function;
        const bool has_values = action<Call>().schema.has_value();
        if (may_delete(input()))
            return yield(call_for_updates(function, std::move(rows), input().schema, has_values));
        const Function::Outcome outcome = call(function, rows, input().schema);
        const bool keeps_all = outcome.sources.size() == rows.row_count &&
                               std::ranges::adjacent_find(outcome.sources) == outcome.sources.end();
        rows = only_needed(has_values ? with_values(std::move(rows), {}) : std::move(rows));
        if (!keeps_all) {
            const columns::ColumnPtr before = rows.columns[meta::item];
            rows = take(rows, outcome.sources);
            if (node_.needed[meta::item])
                rows.columns[meta::item] = numbered_items(before.get(), outcome.sources, arena());
        }
        yield(has_values ? with_values(std::move(rows), outcome.values.columns) : std::move(rows));
    }
};

}  // namespace

std::unique_ptr<Stage> make_stateless(const Stage::Setup& setup) {
    const Step& step = setup.node->step;
    if (is_one_of<Select>(step)) return std::make_unique<SelectStage>(setup);
    if (is_one_of<Filter>(step)) return std::make_unique<FilterStage>(setup);
    if (is_one_of<Explode>(step)) return std::make_unique<ExplodeStage>(setup);
    if (is_one_of<Merge>(step)) return std::make_unique<MergeStage>(setup);
    if (is_one_of<WithKey>(step)) return std::make_unique<WithKeyStage>(setup);
    if (is_one_of<ToStream>(step)) return std::make_unique<ToStreamStage>(setup);
    ASSERT(is_one_of<Call>(step), "every step has a stage");
    return std::make_unique<CallStage>(setup);
}

}  // namespace pabal::streams
