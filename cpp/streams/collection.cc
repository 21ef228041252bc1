// A stored collection is its size, its sized prefix, and then its items if it is small, or else its
// lowest item. The entry 'i' has the next number, and 'x' + prefix marks a discarded collection.
#include "streams/collection.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace pabal::streams {
namespace {

constexpr std::size_t most_small_bytes = 1024;
constexpr std::string_view next_number_key = "i";

}  // namespace

Collections::Collections(State* state) : state_(*state) {}

std::string Collections::next_prefix() {
    const std::int64_t number = PartReader(state_.get(next_number_key).value_or("")).get_signed();
    std::string next;
    put_signed(number + 1, &next);
    state_.put(next_number_key, next);
    std::string prefix = "m";
    put_signed(number, &prefix);
    return prefix;
}

// The value of a mark is the entry at which the removal goes on.
bool Collections::clean(std::size_t limit) {
    if (!has_discarded_) return false;
    std::vector<std::pair<std::string, std::string>> marks;
    state_.scan("x", "", [&](std::string_view key, std::string_view from) {
        marks.emplace_back(key, from);
        return marks.size() < limit;
    });
    has_discarded_ = !marks.empty();
    std::vector<std::string> entries;
    for (const auto& [mark, from] : marks) {
        state_.scan(mark.substr(1), from, [&](std::string_view entry, std::string_view) {
            entries.emplace_back(entry);
            return entries.size() < limit;
        });
        if (entries.size() == limit) {
            state_.put(mark, entries.back());
            break;
        }
        state_.erase_found(mark);
    }
    for (const std::string& entry : entries) state_.erase_found(entry);
    return has_discarded_;
}

Collection::Collection(Collections* all, std::string_view stored) : all_(all) {
    PartReader parts(stored);
    size_ = parts.get_signed();
    prefix_ = parts.get_sized();
    (is_large() ? lowest_ : items_) = parts.rest();
}

void Collection::write(std::string* out) const {
    if (empty()) return;
    put_signed(size_, out);
    put_sized(prefix_, out);
    out->append(is_large() ? lowest_ : items_);
}

void Collection::load(std::span<const std::string_view> items) const {
    columns::Arena arena;
    std::vector<std::string_view> entries;
    entries.reserve(items.size());
    for (const std::string_view item : items) entries.push_back(arena.copy(entry_of(item)));
    all_->state_.find(entries);
}

std::pair<std::size_t, std::size_t> Collection::place_of(std::string_view item) const {
    for (PartReader parts(items_); parts.remaining_bytes() > 0;) {
        const std::size_t remaining = parts.remaining_bytes();
        const int order = parts.get_sized().compare(item);
        parts.get_sized();
        if (order < 0) continue;
        return {items_.size() - remaining, order == 0 ? remaining - parts.remaining_bytes() : 0};
    }
    return {items_.size(), 0};
}

std::optional<std::string_view> Collection::get(std::string_view item) const {
    if (is_large()) return all_->state_.get(entry_of(item));
    const auto [at, size] = place_of(item);
    if (size == 0) return std::nullopt;
    PartReader parts(std::string_view(items_).substr(at));
    parts.get_sized();
    return parts.get_sized();
}

void Collection::put(std::string_view item, std::string_view value) {
    if (is_large()) {
        Slot* slot = all_->state_.slot(entry_of(item));
        size_ += slot->exists() ? 0 : 1;
        all_->state_.put(slot, value);
        if (item < lowest_) lowest_ = item;
        return;
    }
    const auto [at, size] = place_of(item);
    size_ += size == 0 ? 1 : 0;
    const std::string rest = items_.substr(at + size);
    items_.resize(at);
    put_sized(item, &items_);
    put_sized(value, &items_);
    items_ += rest;
    if (items_.size() > most_small_bytes && size_ > 1) spread();
}

void Collection::spread() {
    prefix_ = all_->next_prefix();
    const std::string items = std::exchange(items_, {});
    for (PartReader parts(items); parts.remaining_bytes() > 0;) {
        const std::string entry = entry_of(parts.get_sized());
        all_->state_.insert(entry, parts.get_sized());
    }
}

void Collection::erase(std::string_view item) {
    if (is_large()) {
        all_->state_.erase_found(entry_of(item));
    } else {
        const auto [at, size] = place_of(item);
        items_.erase(at, size);
    }
    if (--size_ == 0) *this = Collection(all_);
}

void Collection::erase_while(const SavedState::Visit& visit) {
    if (!is_large()) {
        std::size_t kept_bytes = items_.size();
        for (PartReader parts(items_); kept_bytes > 0; --size_) {
            const std::string_view item = parts.get_sized();
            if (!visit(item, parts.get_sized())) break;
            kept_bytes = parts.remaining_bytes();
        }
        items_.erase(0, items_.size() - kept_bytes);
        return;
    }
    std::vector<std::string> erased;
    std::string lowest;
    scan("", [&](std::string_view item, std::string_view value) {
        lowest = item;
        if (!visit(item, value)) return false;
        erased.emplace_back(item);
        return true;
    });
    lowest_ = lowest;
    for (const std::string& item : erased) erase(item);
}

void Collection::scan(std::string_view from, const SavedState::Visit& visit) const {
    if (!is_large()) {
        for (PartReader parts(items_); parts.remaining_bytes() > 0;) {
            const std::string_view item = parts.get_sized();
            const std::string_view value = parts.get_sized();
            if (item >= from && !visit(item, value)) return;
        }
        return;
    }
    all_->state_.scan(prefix_, entry_of(std::max<std::string_view>(from, lowest_)),
                      [&](std::string_view entry, std::string_view value) {
                          return visit(entry.substr(prefix_.size()), value);
                      });
}

void Collection::discard() {
    if (is_large()) {
        all_->state_.put("x" + prefix_, entry_of(lowest_));
        all_->has_discarded_ = true;
    }
    *this = Collection(all_);
}

}  // namespace pabal::streams
