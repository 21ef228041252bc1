// Joins two tables by their keys. Each update gives the result for its key anew, from the rows that
// the tables have. Those are the newest, unless the result needs its versions; see update_order.h.
#include <algorithm>
#include <array>

#include "streams/change_records.h"
#include "streams/join_columns.h"
#include "streams/stages/update_order.h"

namespace pabal::streams {
namespace {

constexpr std::string_view shared_null_key =
    "both tables of a full join have a row with null in its key. SQL keeps them apart, but this "
    "result has one row for each key; join with on= and do not use the result's key, or pair the "
    "two with nulls_equal=True";

class JoinTablesStage final : public Stage {
public:
    explicit JoinTablesStage(const Setup& setup)
        : Stage(setup),
          tables_{static_cast<TableStage*>(setup.inputs[0]),
                  static_cast<TableStage*>(setup.inputs[1])},
          layouts_{tables_[0]->layout(), tables_[1]->layout()},
          right_columns_(right_columns(node_.step.action, input(0), input(1))) {
        for (TableStage* table : tables_) table->expect_reads();
        if (!node_.keeps_versions) return;
        order_.emplace(setup.state, columns::Schema(), earlier_cells(),
                       std::vector(tables_.begin(), tables_.end()));
    }

    void accept(std::size_t, Frame rows) override {
        if (order_) return order_->add(rows);
        join(rows);
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress both = watermark_.combine(inputs);
        if (!order_) return both;
        const Frame updates = order_->release(both, rows_per_pass(), arena());
        if (updates.row_count > 0) join(updates);
        return order_->finish(both, &context_.has_more);
    }

    Time due() const override { return order_ ? order_->due() : end_of_time; }

private:
    void join(const Frame& updates) {
        const columns::Column& keys = *updates.columns[meta::key];
        std::array versions = {tables_[0]->newest(keys), tables_[1]->newest(keys)};
        std::array readers = {RowReader(layouts_.data()), RowReader(&layouts_[1])};
        const Frame parts = parts_with_nulls(keys);
        std::vector<Time> times;
        std::vector<std::int64_t> deleted;
        std::vector<std::int64_t> changes;
        const columns::Rows kept = rows_where(updates.row_count, [&](std::uint32_t row) {
            Time time = numbers_in(updates, meta::timestamp)[row];
            TableStage::Version left = versions[0][row];
            TableStage::Version right = versions[1][row];
            if (order_) {
                time = order_->place(keys.texts[row], time);
                left = tables_[0]->as_of(keys.texts[row], left, time, arena());
                right = tables_[1]->as_of(keys.texts[row], right, time, arena());
            } else {
                time = std::max({time, left.time, right.time});
            }
            const auto is_null = [&](const auto& part) { return !part->is_valid(row); };
            const bool has_rows = has_result(left.exists, right.exists);
            left = left.unless_marked(marks_[0]);
            right = right.unless_marked(marks_[1]);
            if (left.exists && right.exists && std::ranges::any_of(parts.columns, is_null)) {
                if (action<JoinTables>().kind != JoinKind::full) {
                    right = {};
                } else if (!action<JoinTables>().pairs_nulls) {
                    stop(std::string(shared_null_key));
                }
            }
            const bool exists = has_result(left.exists, right.exists);
            // A deletion is always passed on, because the partner may have gone just before.
            if (!has_rows && numbers_in(updates, meta::deleted)[row] == 0) return false;
            const bool is_first =
                (left.is_first || !left.exists) && (right.is_first || !right.exists);
            times.push_back(time);
            deleted.push_back(exists ? 0 : 1);
            changes.push_back(is_first ? first_change : later_change);
            readers[0].read_row(left.cells);
            readers[1].read_row(right.cells);
            return true;
        });
        Frame result =
            new_rows(take(keys, kept), std::move(times), std::move(readers[0]).finish().columns);
        const Frame right = std::move(readers[1]).finish();
        for (const std::size_t index : right_columns_)
            result.columns.push_back(right.columns[index]);
        result.columns[meta::deleted] =
            share(column_of(columns::Kind::boolean, std::move(deleted)));
        result.columns[meta::change] = share(column_of(columns::Kind::integer, std::move(changes)));
        if (action<JoinTables>().kind == JoinKind::full) fill_key_columns(&result);
        yield(std::move(result));
    }

    // Returns the keys' parts if one may be null, which matches nothing.
    Frame parts_with_nulls(const columns::Column& keys) {
        const auto may_have_null = [](std::string_view key) {
            return key == columns::null_group_key || key.find("null") != std::string_view::npos;
        };
        if (is_opaque(input().key) || std::ranges::none_of(keys.texts, may_have_null)) return {};
        return decode_keys(input().key, keys, arena());
    }

    bool has_result(bool has_left, bool has_right) const {
        switch (action<JoinTables>().kind) {
            case JoinKind::inner: return has_left && has_right;
            case JoinKind::left: return has_left;
            case JoinKind::full: break;
        }
        return has_left || has_right;
    }

    // The key's columns are those of the left table, which may have no row.
    void fill_key_columns(Frame* result) {
        const columns::Schema& key = node_.shape.key;
        if (key.empty()) return;
        const Frame decoded = decode_keys(key, *result->columns[meta::key], arena());
        for (std::size_t part = 0; part < key.size(); ++part) {
            const auto index = find_field(input().schema, key[part].name, "");
            if (!index.ok() || !(input().schema[*index].type == key[part].type)) continue;
            if (input().key_form == KeyForm::own && !input().key_columns.contains(key[part].name))
                continue;
            result->columns[meta::count + *index] = decoded.columns[part];
        }
    }

    const std::array<TableStage*, 2> tables_;
    const std::array<RowLayout, 2> layouts_;
    const std::vector<std::size_t> right_columns_;
    const std::array<FailureMarks, 2> marks_{FailureMarks(node_.step.checks, 0),
                                             FailureMarks(node_.step.checks, 1)};
    std::optional<UpdateOrder> order_;
    Watermark watermark_{plan().beat};
};

}  // namespace

std::unique_ptr<Stage> make_join_tables(const Stage::Setup& setup) {
    return std::make_unique<JoinTablesStage>(setup);
}

}  // namespace pabal::streams
