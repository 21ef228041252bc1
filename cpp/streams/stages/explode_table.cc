// Makes a row of each item of a table's list. Its key is that of the table's row, followed by the
// item's index. The state has an entry 'r' + key with the number of rows that were made last, so
// that a shorter list deletes the others.
#include <algorithm>

#include "columns/binary_parts.h"
#include "streams/keys.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

class ExplodeTableStage final : public Stage {
public:
    explicit ExplodeTableStage(const Setup& setup) : Stage(setup), state_(*setup.state) {}

    void accept(std::size_t /*side*/, Frame rows) override {
        const columns::ColumnPtr lists = std::move(rows.columns[column_]);
        const auto slots = state_.slots(entry_keys(*rows.columns[meta::key], arena()));
        const std::int64_t least = action<Explode>().keeps_empty ? 1 : 0;
        columns::Rows sources;
        columns::Rows items;
        std::vector<std::int64_t> indexes;
        std::vector<std::int64_t> deleted;
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const bool exists = numbers_in(rows, meta::deleted)[row] == 0;
            const std::int64_t length = exists ? lists->offsets[row + 1] - lists->offsets[row] : 0;
            const std::int64_t count = exists ? std::max(length, least) : 0;
            const std::int64_t end = std::max(count, exchange_count(slots[row], count));
            for (std::int64_t index = 0; index < end; ++index) {
                const auto item = static_cast<std::uint32_t>(lists->offsets[row] + index);
                sources.push_back(row);
                items.push_back(index < length ? item : columns::no_row);
                indexes.push_back(index);
                deleted.push_back(index < count ? 0 : 1);
            }
        }
        if (sources.empty()) return;
        Frame result = take(only_needed(std::move(rows)), sources);
        result.columns[meta::key] = item_keys(*result.columns[meta::key], std::move(indexes));
        result.columns[meta::deleted] =
            share(column_of(columns::Kind::boolean, std::move(deleted)));
        result.columns[column_] = share(take(lists->children.front(), items));
        yield(std::move(result));
    }

private:
    // Stores the number of a key's rows, and returns the number that it had.
    std::int64_t exchange_count(Slot* slot, std::int64_t count) {
        const std::int64_t before = slot->exists() ? PartReader(slot->value()).get_signed() : 0;
        if (count == before) return before;
        if (count == 0) {
            state_.erase(slot);
        } else {
            std::string value;
            put_signed(count, &value);
            state_.put(slot, value);
        }
        return before;
    }

    columns::ColumnPtr item_keys(const columns::Column& keys, std::vector<std::int64_t> indexes) {
        const columns::Schema& schema = node_.shape.key;
        Frame parts = decode_keys(columns::Schema(schema.begin(), schema.end() - 1), keys, arena());
        parts.columns.push_back(share(column_of(columns::Kind::integer, std::move(indexes))));
        return share(keys_of(schema, std::move(parts), node_.shape.keeps_digits, arena()));
    }

    State& state_;
    const std::size_t column_ =
        meta::count + *find_field(input().schema, action<Explode>().column, "");
};

}  // namespace

std::unique_ptr<Stage> make_explode_table(const Stage::Setup& setup) {
    return std::make_unique<ExplodeTableStage>(setup);
}

}  // namespace pabal::streams
