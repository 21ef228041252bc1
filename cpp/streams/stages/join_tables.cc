// Joins two tables by their keys. It has no state: each update is joined with the newest row of the
// other table. An update that is older than its table's newest row never gets here.
#include <algorithm>

#include "streams/join_columns.h"
#include "streams/stages/table.h"

namespace pabal::streams {
namespace {

class JoinTablesStage final : public Stage {
public:
    explicit JoinTablesStage(const Setup& setup)
        : Stage(setup),
          tables_{static_cast<TableStage*>(setup.inputs[0]),
                  static_cast<TableStage*>(setup.inputs[1])},
          right_columns_(right_columns(node_.step.action, input(0), input(1))) {}

    void accept(std::size_t side, Frame rows) override {
        TableStage& other = *tables_[1 - side];
        const RowLayout layout =
            other.layout(std::vector<bool>(input(1 - side).schema.size(), true));
        RowReader reader(&layout);
        columns::Rows own_rows;
        std::vector<Time> times;
        std::vector<std::int64_t> deleted;
        const columns::Rows kept = rows_where(rows.row_count, [&](std::uint32_t row) {
            const bool exists = numbers_in(rows, meta::deleted)[row] == 0;
            const TableStage::Version partner = other.newest(rows.columns[meta::key]->texts[row]);
            // A deletion is always passed on, because the partner may have gone just before.
            if (exists && !has_result(side, true, partner.exists)) return false;
            own_rows.push_back(exists ? row : columns::no_row);
            times.push_back(std::max(numbers_in(rows, meta::timestamp)[row], partner.time));
            deleted.push_back(!has_result(side, exists, partner.exists));
            reader.read_row(partner.cells);
            return true;
        });
        Frame sides[2];
        sides[side] = take(values_of(rows), own_rows);
        sides[1 - side] = std::move(reader).finish();
        Frame result =
            new_rows(take(*rows.columns[meta::key], kept), std::move(times), sides[0].columns);
        for (const std::size_t index : right_columns_)
            result.columns.push_back(sides[1].columns[index]);
        result.columns[meta::deleted] =
            share(column_of(columns::Kind::boolean, std::move(deleted)));
        if (action<JoinTables>().kind == JoinKind::full) fill_key_columns(&result);
        yield(std::move(result));
    }

    Progress advance(std::span<const Progress> inputs) override {
        return watermark_.combine(inputs);
    }

private:
    bool has_result(std::size_t side, bool has_own, bool has_other) const {
        switch (action<JoinTables>().kind) {
            case JoinKind::inner: return has_own && has_other;
            case JoinKind::left: return side == 0 ? has_own : has_other;
            case JoinKind::full: break;
        }
        return has_own || has_other;
    }

    // The key's columns are those of the left table, which may have no row.
    void fill_key_columns(Frame* result) {
        const columns::Schema& key = node_.shape.key;
        if (key.empty()) return;
        const Frame decoded = decode_keys(key, *result->columns[meta::key], arena());
        for (std::size_t part = 0; part < key.size(); ++part) {
            const auto index = find_field(input().schema, key[part].name, "");
            if (!index.ok() || !(input().schema[*index].type == key[part].type)) continue;
            result->columns[meta::count + *index] = decoded.columns[part];
        }
    }

    TableStage* const tables_[2];
    const std::vector<std::size_t> right_columns_;
    Watermark watermark_{plan().beat};
};

}  // namespace

std::unique_ptr<Stage> make_join_tables(const Stage::Setup& setup) {
    return std::make_unique<JoinTablesStage>(setup);
}

}  // namespace pabal::streams
