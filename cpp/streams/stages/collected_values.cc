#include "streams/stages/collected_values.h"

#include <algorithm>

namespace pabal::streams {
namespace {

// The value of an item is empty for a single copy.
std::int64_t copies_in(std::string_view value) {
    return value.empty() ? 1 : PartReader(value).get_signed();
}

}  // namespace

CollectedValues::CollectedValues(std::unique_ptr<columns::Collector> collector, bool takes_back,
                                 Collections* collections, columns::Arena* arena)
    : collector_(std::move(collector)),
      takes_back_(takes_back),
      most_items_(takes_back ? INT64_MAX : collector_->items_needed()),
      collections_(*collections),
      arena_(*arena) {}

void CollectedValues::reset(std::size_t group_count) {
    groups_.assign(group_count, {});
    results_ = columns::nulls(type(), 0);
    errors_.clear();
}

void CollectedValues::add(const Input& input) {
    collector_->make_items(input, [&](std::size_t row, std::string_view item) {
        const std::int64_t weight = input.weights.empty() ? 1 : input.weights[row];
        groups_[input.groups[row]].added.emplace_back(arena_.copy(item), weight);
    });
}

void CollectedValues::merge(std::uint32_t group, std::string_view partial) {
    if (!partial.empty()) groups_[group].parts.emplace_back(&collections_, partial);
}

void CollectedValues::merge_earlier(std::uint32_t group, std::string_view partial) {
    for (const std::string& item : collector_->items_in(partial))
        groups_[group].added.emplace_back(arena_.copy(item), 1);
}

void CollectedValues::save(std::uint32_t group, std::string* out) {
    gather(&groups_[group]);
    groups_[group].parts.front().write(out);
}

// Leaves the group with one collection, which has all of its items.
void CollectedValues::gather(Group* group) {
    std::vector<Collection>& parts = group->parts;
    if (parts.empty()) parts.emplace_back(&collections_);
    std::swap(parts.front(), *std::ranges::max_element(parts, {}, &Collection::size));
    for (; parts.size() > 1; parts.pop_back()) {
        add_items(items_of({&parts.back(), 1}), parts.data());
        parts.back().discard();
    }
    add_items(std::exchange(group->added, {}), parts.data());
}

void CollectedValues::add_items(std::vector<Item> items, Collection* to) const {
    if (items.empty()) return;
    sort_and_sum(&items);
    if (to->is_large()) {
        std::vector<std::string_view> names(items.size());
        std::ranges::transform(items, names.begin(), &Item::first);
        to->load(names);
    }
    for (const auto& [item, count] : items) add_copies(item, count, to);
    trim(to);
    // Lets a large collection note its first item, so that the next scan starts there.
    if (takes_back_ && to->is_large())
        to->erase_while([](std::string_view, std::string_view) { return false; });
}

void CollectedValues::add_copies(std::string_view item, std::int64_t count, Collection* to) const {
    const auto stored = to->get(item);
    const std::int64_t before = stored ? copies_in(*stored) : 0;
    const std::int64_t after = collector_->ignores_copies() && !takes_back_ ? 1 : before + count;
    if (after == before) return;
    if (after > 0) {
        std::string value;
        if (after > 1) put_signed(after, &value);
        to->put(item, value);
    } else if (stored) {
        to->erase(item);
    }
}

void CollectedValues::trim(Collection* collection) const {
    if (collection->size() <= most_items_) return;
    std::vector<std::string> surplus;
    std::int64_t count = 0;
    collection->scan("", [&](std::string_view item, std::string_view) {
        if (++count > most_items_) surplus.emplace_back(item);
        return count < collection->size();
    });
    for (const std::string& item : surplus) collection->erase(item);
}

std::vector<CollectedValues::Item> CollectedValues::items_of(std::span<const Collection> parts) {
    std::vector<Item> items;
    for (const Collection& part : parts) {
        part.scan("", [&](std::string_view item, std::string_view value) {
            items.emplace_back(arena_.copy(item), copies_in(value));
            return true;
        });
    }
    return items;
}

void CollectedValues::sort_and_sum(std::vector<Item>* items) const {
    std::ranges::sort(*items);
    std::size_t count = 0;
    for (const Item& item : *items) {
        if (count > 0 && (*items)[count - 1].first == item.first) {
            (*items)[count - 1].second += item.second;
        } else {
            (*items)[count++] = item;
        }
    }
    items->resize(std::min(count, static_cast<std::size_t>(most_items_)));
}

void CollectedValues::finish_next() {
    const auto group = static_cast<std::uint32_t>(results_.size);
    auto& [parts, added] = groups_[group];
    std::vector<Item> items;
    columns::Collector::Bag bag;
    if (parts.size() == 1 && added.empty()) {
        bag = {parts[0].size(), [&only = parts[0]](const auto& visit) {
                   only.scan("", [&](std::string_view item, std::string_view value) {
                       return visit(item, copies_in(value));
                   });
               }};
    } else {  // The parts are those of several panes, which later windows need as they are.
        items = items_of(parts);
        items.insert(items.end(), added.begin(), added.end());
        sort_and_sum(&items);
        bag = {std::ssize(items), [&items](const auto& visit) {
                   for (const auto& [item, count] : items) {
                       if (!visit(item, count)) return;
                   }
               }};
    }
    if (auto reason = collector_->append_result(bag, &arena_, &results_))
        errors_.push_back({group, "", std::move(*reason)});
}

columns::Column CollectedValues::finish(columns::Arena* /*arena*/,
                                        std::vector<columns::RowError>* errors) {
    while (results_.size < groups_.size()) finish_next();
    errors->insert(errors->end(), errors_.begin(), errors_.end());
    return std::move(results_);
}

}  // namespace pabal::streams
