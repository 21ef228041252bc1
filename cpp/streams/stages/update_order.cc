#include "streams/stages/update_order.h"

#include <algorithm>
#include <utility>

namespace pabal::streams {
namespace {

constexpr std::string_view update_time_key = "o";

std::vector<bool> columns_of_updates(std::size_t value_count) {
    std::vector<bool> kept(meta::count + value_count, true);
    std::fill(kept.begin() + meta::headers, kept.begin() + meta::count, false);
    kept[meta::deleted] = kept[meta::change] = true;
    return kept;
}

}  // namespace

UpdateOrder::UpdateOrder(State* state, const columns::Schema& values, EarlierCells earlier,
                         std::vector<TableStage*> tables)
    : state_(*state),
      held_(state, with_meta(values), columns_of_updates(values.size()), std::move(earlier),
            meta::timestamp),
      tables_(std::move(tables)) {
    if (const auto stored = state_.get(update_time_key))
        time_ = stored_time_ = PartReader(*stored).get_signed();
    for (TableStage* table : tables_) table->join_reached(this, time_);
}

void UpdateOrder::add(const Frame& rows, const std::vector<columns::ColumnPtr>& values) {
    Frame updates = new_rows(*rows.columns[meta::key], numbers_in(rows, meta::timestamp), values);
    for (const auto& [column, kind] : {std::pair(meta::deleted, columns::Kind::boolean),
                                       std::pair(meta::change, columns::Kind::integer)}) {
        updates.columns[column] = rows.columns[column]
                                      ? rows.columns[column]
                                      : share(columns::nulls({kind}, rows.row_count));
    }
    held_.add(std::move(updates));
}

Frame UpdateOrder::release(const Progress& both, std::size_t most, columns::Arena* arena) {
    return held_.release(limit_of(both), most, arena);
}

Time UpdateOrder::place(std::string_view key, Time time) {
    if (time >= time_) return time_ = time;
    for (TableStage* table : tables_) time = std::max(time, table->newest(key).time);
    return std::min(time, time_);
}

Progress UpdateOrder::finish(const Progress& both, bool* has_more) {
    if (std::exchange(stored_time_, time_) != time_) {
        std::string value;
        put_signed(time_, &value);
        state_.put(update_time_key, value);
    }
    for (TableStage* table : tables_) table->join_reached(this, time_);
    if (held_.earliest() < limit_of(both)) *has_more = true;
    return held_.behind(both);
}

}  // namespace pabal::streams
