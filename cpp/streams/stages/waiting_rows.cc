// The item of a row is its time and its number.
#include "streams/stages/waiting_rows.h"

#include <utility>
#include <vector>

namespace pabal::streams {
namespace {

constexpr std::array<std::string_view, 2> earlier_spaces = {"a", "b"};

WaitingRow waiting_row(std::string_view item, std::string_view value) {
    PartReader place(item);
    PartReader parts(value);
    return {place.get_sortable(), place.get_sortable(), parts.get_signed() != 0, parts.get_signed(),
            parts.rest()};
}

SavedState::Visit of_items(const WaitingRows::Visit& visit) {
    return [&visit](std::string_view item, std::string_view value) {
        return visit(waiting_row(item, value));
    };
}

}  // namespace

WaitingRows::WaitingRows(Slot* slot, Collections* collections)
    : slot_(slot), sides_{Collection(collections), Collection(collections)} {
    if (!slot->exists()) return;
    PartReader parts(slot->value());
    timer_ = parts.get_signed();
    for (Collection& side : sides_) side = Collection(collections, parts.get_sized());
}

void WaitingRows::put(std::size_t side, const WaitingRow& row) {
    std::string bytes;
    bytes.reserve(64 + row.cells.size());
    put_sortable(row.time, &bytes);
    put_sortable(row.number, &bytes);
    const std::size_t item_bytes = bytes.size();
    put_signed(row.is_matched ? 1 : 0, &bytes);
    put_signed(row.seen, &bytes);
    const std::string_view all = bytes.append(row.cells);
    sides_.at(side).put(all.substr(0, item_bytes), all.substr(item_bytes));
}

void WaitingRows::scan(std::size_t side, Time from, const Visit& visit) const {
    if (sides_.at(side).empty()) return;
    std::string item;
    put_sortable(from, &item);
    sides_.at(side).scan(item, of_items(visit));
}

void WaitingRows::erase_while(std::size_t side, const Visit& is_erased) {
    sides_.at(side).erase_while(of_items(is_erased));
}

void WaitingRows::store(State* state) const {
    if (sides_[0].empty() && sides_[1].empty()) return state->erase(slot_);
    std::string value;
    put_signed(timer_, &value);
    std::string part;
    for (const Collection& side : sides_) {
        part.clear();
        side.write(&part);
        put_sized(part, &value);
    }
    state->put(slot_, value);
}

std::string EarlierRows::entry_of_timer(std::string_view key) {
    if (key.starts_with('r')) return std::string(key);
    return "r" + std::string(PartReader(key.substr(1)).get_sized());
}

void EarlierRows::move(std::span<Slot* const> slots) {
    // A scan for one key costs as much as moving a hundred rows in order.
    constexpr std::size_t most_rows = 1 << 18;
    if (!has_rows_) return;
    has_rows_ = false;
    for (std::size_t side = 0; side < earlier_spaces.size(); ++side) {
        if (move(side, earlier_spaces.at(side), most_rows)) continue;
        has_rows_ = true;
        for (const Slot* slot : slots) {
            std::string prefix(earlier_spaces.at(side));
            put_sized(slot->key().substr(1), &prefix);
            move(side, prefix, SIZE_MAX);
        }
    }
}

bool EarlierRows::move(std::size_t side, std::string_view prefix, std::size_t limit) {
    std::vector<std::pair<std::string, std::string>> entries;
    state_.scan(prefix, "", [&](std::string_view entry, std::string_view value) {
        entries.emplace_back(entry, value);
        return entries.size() < limit;
    });
    for (const auto& [entry, value] : entries) {
        PartReader parts(std::string_view(entry).substr(1));
        WaitingRows rows(state_.slot("r" + std::string(parts.get_sized())), &collections_);
        WaitingRow row = waiting_row(parts.rest(), value);
        row.is_matched = row.is_matched || !keeps_unmatched_.at(side);
        rows.put(side, row);
        rows.store(&state_);
        state_.erase_found(entry);
    }
    return entries.size() < limit;
}

}  // namespace pabal::streams
